internal import Base
internal import CLinux
internal import Glibc

/// The append queue on `DeviceThreads`, for several disks and for where the kernel refuses io_uring. Their
/// outcomes come back through an eventfd. With one disk the lane writes when it submits.
public final class EpollAppendQueue: AppendQueue {
    public var name: String { "epoll" }
    public let threadUse: DiskThreadUse
    public var pendingCount: Int { requests.count }
    public var completionDescriptor: Int32? { event.descriptor }
    public var hasDeliverableEvents: Bool { !ready.isEmpty || !backlog.isEmpty }

    private let requests = AppendRequestPool(givesVectors: false)
    /// Subscripts of requests that were not begun.
    private var backlog = Backlog<Int>()
    private var ready = Backlog<ReadyEvent>()
    /// Requests that the threads have.
    private var runningCount = 0
    let outcomes: DeviceThreads.Outcomes
    private let epoll: OwnedDescriptor
    private let threads: DeviceThreads
    /// The pools used so far, which spares the lock that all lanes share.
    private var pools: [DeviceThreads.Key: DeviceThreads.Pool] = [:]
    private let clock = SystemClock()

    var event: EventDescriptor { outcomes.event }

    /// Makes a queue with threads of its own.
    /// - Parameter syncThreads: syncs that go on side by side on each device; each holds a thread.
    /// - Throws: when the process has no descriptors left.
    public convenience init(syncThreads: Int = 8, threadUse: DiskThreadUse = .none) throws(IOError) {
        try self.init(
            DeviceThreads(syncLimit: syncThreads, writeLimit: syncThreads), threadUse: threadUse)
    }

    init(_ threads: DeviceThreads, threadUse: DiskThreadUse) throws(IOError) {
        outcomes = try DeviceThreads.Outcomes()
        epoll = OwnedDescriptor(
            taking: try SystemCall.run(.epoll, "epoll_create1") { epoll_create1(O_CLOEXEC) })
        self.threads = threads
        self.threadUse = threadUse
        var interest = epoll_event(events: EPOLLIN.rawValue, data: epoll_data(u64: 0))
        let (number, eventNumber) = (epoll.rawValue, event.descriptor)
        _ = try SystemCall.run(.epoll, "epoll_ctl") {
            epoll_ctl(number, EPOLL_CTL_ADD, eventNumber, &interest)
        }
    }

    public func write(
        _ slices: [BufferSlice], to file: any File, at position: Int64, thenSync: Bool,
        _ token: CompletionToken, _ handler: any AppendCompletionHandler
    ) {
        backlog.append(requests.add(slices, file, at: position, wantsSync: thenSync, token, handler))
    }

    public func sync(_ file: any File, _ token: CompletionToken, _ handler: any AppendCompletionHandler) {
        backlog.append(requests.add(nil, file, at: 0, wantsSync: true, token, handler))
    }

    public func sync(
        directory: any OpenDirectory, _ token: CompletionToken, _ handler: any AppendCompletionHandler
    ) {
        backlog.append(requests.add(directory, token, handler))
    }

    public func perform(
        _ job: any DiskJob, onDevice device: UInt64, _ token: CompletionToken,
        _ handler: any AppendCompletionHandler
    ) {
        backlog.append(requests.add(job, onDevice: device, token, handler))
    }

    public func submit() {
        while let index = backlog.removeFirst() {
            if let (job, device) = requests.places[index].job.take() {
                start(.job(job), index, onDevice: device)
            } else if !requests.places[index].isWrite {
                startSyncIfWanted(index)
            } else if threadUse == .forAllCalls, let file = requests.places[index].file {
                let (slices, position) = (requests.places[index].slices, requests.places[index].position)
                start(.write(slices, file, position: position), index, onDevice: file.device)
            } else {
                requests.writeNow(index)
                ready.append(ReadyEvent(event: .written, index: index))
                startSyncIfWanted(index)
            }
        }
    }

    private func startSyncIfWanted(_ index: Int) {
        guard requests.places[index].wantsSync, requests.places[index].failure == nil,
            let file = requests.places[index].file
        else { return }
        requests.places[index].isSyncInFlight = true
        start(.sync(file), index, onDevice: file.device)
    }

    private func start(_ work: DeviceThreads.Work, _ index: Int, onDevice device: UInt64) {
        let key = DeviceThreads.Key(device: device, isForSyncs: requests.places[index].isSyncInFlight)
        if pools[key] == nil { pools[key] = threads.pool(key) }
        runningCount += 1
        pools[key]?.add(work, index: index, for: outcomes)
    }

    @discardableResult
    public func poll(waitNanoseconds: UInt64?) -> Int {
        submit()
        var delivered = deliverReady() + deliverOutcomes()
        if delivered > 0 || runningCount == 0 || waitNanoseconds == 0 { return delivered }
        let deadline = waitNanoseconds.map { clock.monotonicNanoseconds().addingSaturated($0) }
        while delivered == 0 && runningCount > 0 {
            var left: UInt64?
            if let deadline {
                let now = clock.monotonicNanoseconds()
                left = deadline > now ? deadline - now : 0
            }
            if left == 0 { break }
            wait(left)
            delivered = deliverOutcomes()
        }
        return delivered
    }

    /// Waits until a thread has signalled, or the time has passed.
    private func wait(_ nanoseconds: UInt64?) {
        var found = epoll_event()
        // Rounded up: waiting too short would turn the rest into a busy loop.
        let milliseconds = nanoseconds.map { Int32(clamping: $0.millisecondsRoundedUp) } ?? -1
        let number = epoll.rawValue
        // An interrupted wait is as good as one that found nothing: the caller looks at its clock.
        let error = SystemCall.once { epoll_wait(number, &found, 1, milliseconds) }
        invariant(error == nil || error == .interrupted, "epoll_wait: \(String(describing: error))")
        // Before the outcomes are taken: what comes after the last of them signals again.
        if found.events != 0 { event.clear() }
    }

    private func deliverReady() -> Int {
        var count = 0
        var left = ready.count
        while left > 0, let next = ready.removeFirst() {
            requests.deliver(next.event, next.index)
            count += 1
            left -= 1
        }
        return count
    }

    private func deliverOutcomes() -> Int {
        if runningCount == 0 { return 0 }
        var count = 0
        var left = runningCount
        while left > 0, let (index, failure) = outcomes.takeNext() {
            left -= 1
            runningCount -= 1
            requests.places[index].failure = failure
            let isSync = requests.places[index].isSyncInFlight
            if !isSync { startSyncIfWanted(index) }
            requests.deliver(isSync ? .synced : .written, index)
            count += 1
        }
        // Requests that began in the loop may have ended without a signal, because the list was not empty.
        if left == 0, runningCount > 0, !outcomes.isEmpty { event.signal() }
        return count
    }
}
