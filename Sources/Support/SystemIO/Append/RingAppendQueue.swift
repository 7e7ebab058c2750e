#if IOUring
internal import Base
internal import CLinux
internal import Glibc

/// The append queue on io_uring.
///
/// | request | what the kernel is asked for |
/// | --- | --- |
/// | sync | fdatasync; fsync for a directory |
/// | write | write |
/// | write then sync, method `linked` | write, linked to fdatasync |
/// | write then sync, method `inline` | pwritev by the lane at `submit`, then fdatasync by the ring |
/// | job | to tell when the event of the disk's threads is signalled |
///
/// A write that comes back short, which also cancels the sync linked to it, is continued with what is left,
/// linked again. Requests wait in a backlog while as many are under way as the completion queue holds, so it
/// cannot overflow.
///
/// The kernel cancels a request for which it has no worker and cannot start one. The lane then does it.
public final class RingAppendQueue: AppendQueue {
    /// How the bytes of a write get into the page cache.
    public enum WriteMethod: Sendable {
        /// By a kernel worker, linked to the sync: the lane never blocks in a write.
        case linked
        /// By the lane itself, when it submits: less CPU for buffered files.
        case inline
    }

    public var name: String { "io_uring" }
    public var threadUse: DiskThreadUse { jobs?.threadUse ?? .none }
    public var pendingCount: Int { requests.count + jobCount }
    public var hasDeliverableEvents: Bool {
        !ready.isEmpty || !backlog.isEmpty || hasCompletions || areJobsUnsubmitted || haveJobsEnded
    }

    let ring: SubmissionRing
    /// Runs the jobs. Set it before the first use.
    var jobs: EpollAppendQueue?
    private var jobCount = 0
    private var areJobsUnsubmitted = false
    /// Whether the ring polls the event of `jobs`, which only a blocking wait needs.
    private var watchesJobs = false
    private let writeMethod: WriteMethod
    private let requests = AppendRequestPool(givesVectors: true)
    /// Subscripts of requests that the kernel has not been asked for.
    private var backlog = Backlog<Int>()
    /// Events of requests that needed no ring to end: inline writes, and writes that failed before the kernel
    /// was asked.
    private var ready = Backlog<ReadyEvent>()
    /// Whether requests of before the last submission still wait: for room, or with the rest of a short
    /// write.
    private var isSubmissionOwed = false
    private let completions: UnsafeMutableBufferPointer<RingCompletion>
    /// The part of `completions` that is not handled yet. A handler may poll, and then continues with it.
    private var unhandled = 0..<0
    private let clock = SystemClock()

    private var hasCompletions: Bool { !unhandled.isEmpty || ring.hasCompletions }
    private var haveJobsEnded: Bool { jobCount > 0 && jobs?.outcomes.isEmpty == false }

    /// - Parameters:
    ///   - entries: requests handed over at once; more wait for the next batch.
    ///   - writeMethod: how writes are made.
    /// - Throws: when the kernel refuses a ring.
    public init(entries: Int = 256, writeMethod: WriteMethod = .linked) throws(IOError) {
        ring = try SubmissionRing(entries: max(entries, 8))
        self.writeMethod = writeMethod
        completions = .allocate(capacity: SubmissionRing.drainBatch)
    }

    deinit {
        if watchesJobs { jobs?.event.signal() }
        // The kernel may still read from our buffers. Wait for it; if we are on a thread that may not, the
        // memory is rather lost than freed under the kernel.
        while ring.outstanding > 0 {
            do throws(IOError) {
                _ = try ring.submitAndWait(nanoseconds: nil)
                _ = ring.drain(into: completions)
            } catch {
                _ = Unmanaged.passRetained(requests)
                break
            }
        }
        completions.deallocate()
    }

    /// The eventfd that the kernel signals on completions; created on first use.
    private var event: EventDescriptor?

    /// To be asked for before the ring is used, or by the thread that uses it.
    public var completionDescriptor: Int32? {
        if let event { return event.descriptor }
        do {
            let made = try EventDescriptor()
            try ring.signalCompletions(to: made)
            // Not through the ring: Linux delays the signal of an eventfd that another one has caused by an
            // RCU grace period, of 10 ms and more (`io_eventfd_signal`).
            jobs?.outcomes.alsoSignal(made)
            event = made
            return made.descriptor
        } catch {
            invariantFailed("no event for the completions of an append queue: \(error)")
        }
    }

    /// How the ring was set up, for the log.
    public var mode: String { ring.mode }

    // MARK: Requests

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
        guard let jobs else { invariantFailed("the append queue has no threads for jobs") }
        jobs.perform(job, onDevice: device, token, handler)
        (jobCount, areJobsUnsubmitted) = (jobs.pendingCount, true)
    }

    public func submit() {
        while true {
            let isAllPrepared = prepareBacklog()
            guard isAllPrepared || ring.spaceLeft < Self.entriesPerRequest else { break }
            // Full but for what the completion queue can hold: hand over and go on.
            let wasTaken = enter { () throws(IOError) in try ring.submit() }
            if isAllPrepared || !wasTaken { return }
        }
        _ = enter { () throws(IOError) in try ring.submit() }
    }

    /// The ring's own failures leave nothing to go on with: it is used by two threads, or its memory is gone.
    private func enter(_ call: () throws(IOError) -> Bool) -> Bool {
        do {
            return try call()
        } catch {
            invariantFailed("the ring of an append queue, which belongs to one thread, failed: \(error)")
        }
    }

    /// A write and the sync linked to it.
    private static let entriesPerRequest = 2

    /// Turns what waits into entries of the ring, as far as they fit.
    /// - Returns: whether nothing waits any more.
    private func prepareBacklog() -> Bool {
        if exchange(&areJobsUnsubmitted, with: false) { jobs?.submit() }
        while let index = backlog.first {
            guard hasRoomForRequest else { return false }
            _ = backlog.removeFirst()
            start(index)
        }
        return true
    }

    private var hasRoomForRequest: Bool {
        ring.spaceLeft >= Self.entriesPerRequest
            && ring.outstanding + Self.entriesPerRequest <= ring.completionCapacity
    }

    /// Has the end of a job end a wait in the ring. Without room for that, other requests end the wait.
    private func watchJobs() {
        guard let jobs, jobCount > 0, !watchesJobs, hasRoomForRequest else { return }
        watchesJobs = ring.prepareReadable(jobs.event.descriptor, userData: Self.jobsUserData)
    }

    /// Asks for the next step of a request: there is room for two entries.
    private func start(_ index: Int) {
        guard let file = requests.places[index].file else { return }
        if !requests.places[index].isWrite || requests.places[index].isWritten {
            startSync(index, file)
        } else if requests.places[index].cursor.remaining == 0 {
            requests.places[index].isWritten = true
            finishInline(index)
        } else if writeMethod == .inline || !file.isWritable || requests.places[index].lacksWorker {
            requests.writeNow(index)
            finishInline(index)
        } else {
            startWrite(index, file)
        }
    }

    /// Passes on a write that is already made, or has failed.
    private func finishInline(_ index: Int) {
        ready.append(ReadyEvent(event: .written, index: index))
        guard let file = requests.places[index].file, requests.places[index].failure == nil else { return }
        if requests.places[index].wantsSync { startSync(index, file) }
    }

    private func startSync(_ index: Int, _ file: PosixFile) {
        requests.places[index].isSyncInFlight = true
        let taken = ring.prepareSync(
            file.descriptor, isDataOnly: file.syncMethod != .directory, userData: userData(index, .sync))
        invariant(taken, "no room for a sync, though there was room for two requests")
    }

    private func startWrite(_ index: Int, _ file: PosixFile) {
        let descriptor = file.descriptor
        let number = userData(index, .write)
        let position = requests.places[index].position
        guard let vectors = requests.places[index].vectors else {
            invariantFailed("no vectors in place \(index) of a ring's requests")
        }
        let count = requests.places[index].cursor.fill(vectors, from: requests.places[index].slices)
        // All that is left has to be in this entry for the sync to follow it.
        let byteCount = Self.byteCount(vectors, count)
        let isWhole =
            byteCount == requests.places[index].cursor.remaining
            && byteCount <= SubmissionRing.maximumByteCount
        let linked = requests.places[index].wantsSync && isWhole
        let taken: Bool
        if count == 1, let start = vectors[0].iov_base {
            taken = ring.prepareWrite(
                descriptor, start, byteCount: vectors[0].iov_len, at: position, linked: linked,
                userData: number)
        } else if let base = vectors.baseAddress {
            taken = ring.prepareWrite(
                descriptor, base, count: count, at: position, linked: linked, userData: number)
        } else {
            taken = false
        }
        invariant(taken, "no room for a write, though there was room for two requests")
        requests.places[index].isWriteInFlight = true
        if linked { startSync(index, file) }
    }

    private static func byteCount(_ vectors: UnsafeMutableBufferPointer<iovec>, _ count: Int) -> Int {
        var total = 0
        var index = 0
        while index < count {
            total += vectors[index].iov_len
            index += 1
        }
        return total
    }

    // MARK: Completions

    private enum Step: UInt64 { case write = 1, sync = 2 }

    /// Comes back when jobs have ended. No request has this number.
    private static let jobsUserData: UInt64 = 0

    private func deliverJobs() -> Int {
        guard let jobs, haveJobsEnded else { return 0 }
        let count = jobs.poll(waitNanoseconds: 0)
        jobCount = jobs.pendingCount
        return count
    }

    /// What comes back with a completion: the step in the top byte, then 24 bits of generation, then the
    /// subscript.
    private func userData(_ index: Int, _ step: Step) -> UInt64 {
        step.rawValue << 56 | UInt64(requests.places[index].generation) << 32 | UInt64(index)
    }

    @discardableResult
    public func poll(waitNanoseconds: UInt64?) -> Int {
        isSubmissionOwed = !prepareBacklog()
        var delivered = 0
        if !ready.isEmpty || hasCompletions {
            // The kernel works on what is new while the handlers run.
            _ = enter { () throws(IOError) in try ring.submit(sparing: event) }
            delivered = deliverReady() + drain()
        }
        delivered += deliverJobs()
        if delivered == 0 { delivered = waitForEvent(waitNanoseconds) }
        // What was asked for before this call does not wait for the next.
        if isSubmissionOwed { submit() }
        return delivered
    }

    /// Submits and waits in one system call, and again while what completes is no event (a short write).
    private func waitForEvent(_ waitNanoseconds: UInt64?) -> Int {
        var delivered = 0
        var deadline: UInt64?
        var left = waitNanoseconds
        while delivered == 0 && pendingCount > 0 {
            if let waitNanoseconds, waitNanoseconds > 0 {
                let now = clock.monotonicNanoseconds()
                let end = deadline ?? now.addingSaturated(waitNanoseconds)
                deadline = end
                left = end > now ? end - now : 0
            }
            isSubmissionOwed = !prepareBacklog()
            if !ready.isEmpty || !unhandled.isEmpty || haveJobsEnded { left = 0 }
            if left != 0 { watchJobs() }
            _ = enter { () throws(IOError) in try ring.submitAndWait(nanoseconds: left) }
            delivered += deliverReady() + drain() + deliverJobs()
            if left == 0 { break }
        }
        return delivered
    }

    private func deliverReady() -> Int {
        var count = 0
        // Only what was ready at the beginning: a handler that always asks for more must not keep us here.
        var left = ready.count
        while left > 0, let next = ready.removeFirst() {
            requests.deliver(next.event, next.index)
            count += 1
            left -= 1
        }
        return count
    }

    /// Works off all completions there are.
    /// - Returns: the events delivered.
    private func drain() -> Int {
        var delivered = handleCompletions()
        var left = ring.outstanding
        while left > 0 {
            let count = ring.drain(into: completions)
            unhandled = 0..<count
            delivered += handleCompletions()
            left -= max(count, 1)
            if count < completions.count { break }
        }
        return delivered
    }

    private func handleCompletions() -> Int {
        var delivered = 0
        while !unhandled.isEmpty {
            let completion = completions[unhandled.lowerBound]
            unhandled = unhandled.lowerBound + 1..<unhandled.upperBound
            delivered += handleCompletion(completion)
        }
        return delivered
    }

    private func handleCompletion(_ completion: RingCompletion) -> Int {
        if completion.userData == Self.jobsUserData {
            watchesJobs = false
            // Before the outcomes are taken, so that a later one signals again.
            jobs?.event.clear()
            return deliverJobs()
        }
        let index = Int(completion.userData & 0xFFFF_FFFF)
        let generation = UInt32(completion.userData >> 32) & AppendRequestPool.generationMask
        guard let step = Step(rawValue: completion.userData >> 56), index < requests.places.count,
            requests.places[index].generation == generation
        else { invariantFailed("a completion of no request of ours: \(completion)") }
        switch step {
        case .write: return takeWrite(completion.result, index)
        case .sync: return takeSync(completion.result, index)
        }
    }

    private func takeWrite(_ result: Int32, _ index: Int) -> Int {
        requests.places[index].isWriteInFlight = false
        let path = requests.places[index].file?.path ?? ""
        if result > 0 {
            requests.places[index].advance(by: Int(result))
            if requests.places[index].isWritten {
                let owesSync = requests.places[index].wantsSync && !requests.places[index].isSyncInFlight
                if owesSync { goOn(index) }
                requests.deliver(.written, index)
                return 1
            }
        } else if result == 0 {
            requests.places[index].failure = IOError(.write, path, .inputOutput)
        } else {
            let error = Errno(rawValue: -result)
            if error == .canceled {
                requests.places[index].lacksWorker = true
            } else if error != .interrupted && error != .wouldBlock {
                requests.places[index].failure = SystemCall.failure(.write, path, error)
            }
        }
        return continueOrFail(index)
    }

    private func takeSync(_ result: Int32, _ index: Int) -> Int {
        requests.places[index].isSyncInFlight = false
        let error = Errno(rawValue: result < 0 ? -result : 0)
        if requests.places[index].isWrite && !requests.places[index].isWritten {
            // The write before it fell short or failed, and took the link with it.
            invariant(
                error == .canceled || requests.places[index].isWriteInFlight,
                "a linked sync answered \(result) though its write was not whole")
            return continueOrFail(index)
        }
        if error == .interrupted {
            goOn(index)
            return 0
        }
        if error == .canceled {
            let failure = requests.places[index].file?.syncForQueue()
            requests.places[index].failure = failure
        } else if error.rawValue != 0 {
            requests.noteSyncError(error, index)
        }
        requests.deliver(.synced, index)
        return 1
    }

    /// Goes on with a write that is not whole, or reports its failure, once the kernel owes nothing of it any
    /// more.
    private func continueOrFail(_ index: Int) -> Int {
        if requests.places[index].isWriteInFlight || requests.places[index].isSyncInFlight { return 0 }
        if requests.places[index].failure == nil {
            goOn(index)
            return 0
        }
        requests.deliver(.written, index)
        return 1
    }

    private func goOn(_ index: Int) {
        backlog.append(index)
        isSubmissionOwed = true
    }
}
#endif
