internal import Base

/// The threads that write and sync files for the `EpollAppendQueue`s of a node.
///
/// Each device has a pool for syncs and one for writes. So a disk that hangs delays no other, and a write to
/// the page cache does not queue behind syncs.
final class DeviceThreads: Sendable {
    struct Key: Hashable {
        let device: UInt64
        let isForSyncs: Bool
    }

    enum Work {
        case sync(PosixFile)
        case write([BufferSlice], PosixFile, position: Int64)
        case job(any DiskJob)

        fileprivate func perform() -> IOError? {
            switch self {
            case .sync(let file): return file.syncForQueue()
            case .write(let slices, let file, let position):
                do { try file.write(slices, at: position) } catch { return error }
            case .job(let job): job.perform()
            }
            return nil
        }
    }

    /// The results for one queue.
    final class Outcomes: @unchecked Sendable {
        // @unchecked: the variables are touched only with the lock held, and any thread may signal an event.

        /// Signalled when there are results to take.
        let event: EventDescriptor
        private let lock = ContendedLock()
        private var results = Backlog<(index: Int, failure: IOError?)>()
        private var secondEvent: EventDescriptor?

        init() throws(IOError) { event = try EventDescriptor() }

        func alsoSignal(_ other: EventDescriptor) { lock.withLock { secondEvent = other } }

        fileprivate func add(_ index: Int, _ failure: IOError?) {
            let (isFirst, second) = lock.withLock {
                results.append((index, failure))
                return (results.count == 1, secondEvent)
            }
            guard isFirst else { return }
            second?.signal()
            event.signal()
        }

        var isEmpty: Bool { lock.withLock { results.isEmpty } }

        func takeNext() -> (index: Int, failure: IOError?)? { lock.withLock { results.removeFirst() } }
    }

    final class Pool: @unchecked Sendable {
        // @unchecked: everything that changes is touched only with the monitor's lock held.
        private typealias Request = (work: Work, index: Int, outcomes: Outcomes)

        private let monitor = Monitor()
        private let limit: Int
        private var threads: PoolThreads
        private var requests = Backlog<Request>()
        /// The requests that wait or run.
        private var openCount = 0
        private var isStopping = false

        fileprivate init(name: String, limit: Int) {
            threads = PoolThreads(name: name)
            self.limit = max(limit, 1)
        }

        /// Queues work. If the process may have no more threads, the present ones do it, or the caller.
        /// - Parameter index: the request's subscript in its queue.
        func add(_ work: Work, index: Int, for outcomes: Outcomes) {
            let isTaken = monitor.locked {
                // Several at first, so that a light load does not start one now and then.
                let wanted = min(threads.isEmpty ? DeviceThreads.firstCount : openCount + 1, limit)
                while threads.count < wanted, (try? threads.start { [self] _ in run() }) == true {}
                if threads.isEmpty { return false }
                requests.append((work, index, outcomes))
                openCount += 1
                return true
            }
            if isTaken { monitor.wakeOne() } else { outcomes.add(index, work.perform()) }
        }

        private func run() {
            while let (outcomes, index, failure) = performNext() {
                monitor.locked { openCount -= 1 }
                outcomes.add(index, failure)
            }
        }

        /// The file and the buffers are released on return, before their owner hears of the result.
        @inline(never) private func performNext() -> (Outcomes, Int, IOError?)? {
            let request = monitor.locked { () -> Request? in
                while requests.isEmpty, !isStopping { monitor.wait() }
                return isStopping ? nil : requests.removeFirst()
            }
            guard let request else { return nil }
            return (request.outcomes, request.index, request.work.perform())
        }

        /// Joins the threads. Work that was not begun is forgotten.
        fileprivate func stop() {
            let stopped = monitor.locked {
                isStopping = true
                monitor.wakeAll()
                return threads.takeAll()
            }
            stopped.end(waits: true)
        }
    }

    private static let firstCount = 8

    private let pools = Locked<[Key: Pool]>([:])
    private let syncLimit: Int
    private let writeLimit: Int

    /// The limits count the threads of one device.
    init(syncLimit: Int, writeLimit: Int) {
        self.syncLimit = syncLimit
        self.writeLimit = writeLimit
    }

    deinit { for pool in pools.withLock({ $0 }).values { pool.stop() } }

    func pool(_ key: Key) -> Pool {
        pools.withLock { pools in
            if let known = pools[key] { return known }
            let made =
                key.isForSyncs
                ? Pool(name: "dmq-sync", limit: syncLimit) : Pool(name: "dmq-write", limit: writeLimit)
            pools[key] = made
            return made
        }
    }
}

extension PosixFile {
    /// Does the sync of an append queue on the calling thread.
    func syncForQueue() -> IOError? {
        waitForDisturbedSync()
        guard let errno = syncMethod.sync(descriptor) else { return nil }
        return syncMethod.failure(errno, path: path)
    }
}
