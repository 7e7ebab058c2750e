internal import Base

/// A small pool of threads that call fdatasync for one `EpollAppendQueue`.
///
/// They are started with the first sync, so that a lane that never syncs has none, and end with `stop`. Each
/// device has its own queue and its own share of the threads, so a slow disk delays no sync of another.
final class SyncThreads: @unchecked Sendable {
    // @unchecked: everything that changes is touched only with the monitor's lock held, but for `threads`,
    // which only the owner of the queue touches.

    struct Job {
        let descriptor: Int32
        let device: UInt64
        /// The request's subscript in its queue.
        let index: Int
        var method = SyncMethod.data
        /// The file, if its disk may be a `ModelledVolume`.
        var disturbed: PosixFile?
    }

    struct Outcome {
        let index: Int
        let error: Errno?
    }

    private struct Device {
        let number: UInt64
        var jobs = Backlog<Job>()
        /// Threads that are syncing a file of this device.
        var busyCount = 0
    }

    private let monitor = Monitor()
    /// At most one for each log directory.
    private var devices: [Device] = []
    private var outcomes = Backlog<Outcome>()
    private var isStopping = false
    private let event: EventDescriptor
    private var threads = PoolThreads(name: "dmq-sync")
    private let limit: Int
    private let sync: @Sendable (Job) -> Errno?

    /// - Parameters:
    ///   - limit: the number of threads for each device.
    ///   - event: signalled when there are outcomes to take.
    ///   - sync: does a job, and returns its error.
    init(
        limit: Int, event: EventDescriptor,
        sync: @escaping @Sendable (Job) -> Errno? = { SyncThreads.perform($0) }
    ) {
        self.sync = sync
        self.limit = max(limit, 1)
        self.event = event
    }

    /// Queues a sync. The descriptor must stay open until its outcome is taken.
    /// - Throws: when there is no thread at all and none can be started.
    func add(_ job: Job) throws(IOError) {
        if threads.isEmpty { try startThreads(upTo: limit) }
        let newThreadCount: Int? = monitor.locked {
            var index = 0
            while index < devices.count, devices[index].number != job.device { index += 1 }
            let isNew = index == devices.count
            if isNew { devices.append(Device(number: job.device)) }
            devices[index].jobs.append(job)
            monitor.wakeOne()
            return isNew ? devices.count * limit : nil
        }
        if let newThreadCount { try startThreads(upTo: newThreadCount) }
    }

    private func startThreads(upTo count: Int) throws(IOError) {
        while threads.count < count {
            guard try threads.start({ [self] _ in work() }) else { return }
        }
    }

    static func perform(_ job: Job) -> Errno? {
        job.disturbed?.waitForModelledSync()
        return job.method.sync(job.descriptor)
    }

    private func work() {
        while let (job, deviceIndex) = nextJob() {
            let outcome = Outcome(index: job.index, error: sync(job))
            let isFirst = monitor.locked {
                devices[deviceIndex].busyCount -= 1
                outcomes.append(outcome)
                return outcomes.count == 1
            }
            if isFirst { event.signal() }
        }
    }

    /// Waits for a job of a device that has not used up its share of the threads.
    private func nextJob() -> (job: Job, deviceIndex: Int)? {
        monitor.locked { () -> (job: Job, deviceIndex: Int)? in
            while !isStopping {
                if let index = devices.firstIndex(where: { !$0.jobs.isEmpty && $0.busyCount < limit }),
                    let job = devices[index].jobs.removeFirst()
                {
                    devices[index].busyCount += 1
                    return (job, index)
                }
                monitor.wait()
            }
            return nil
        }
    }

    /// The next outcome, or nil when there is none.
    func takeOutcome() -> Outcome? { monitor.locked { outcomes.removeFirst() } }

    /// Lets each thread finish what it is doing, and joins them. Syncs that were not begun are forgotten.
    func stop() {
        monitor.locked {
            isStopping = true
            monitor.wakeAll()
        }
        threads.takeAll().end(waits: true)
    }
}
