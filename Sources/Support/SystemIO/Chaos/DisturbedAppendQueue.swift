internal import Base

/// Holds requests back from a ring for as long as a `DisturbedDisk` says, because the kernel's workers cannot
/// be disturbed. A ring serves only one disk, so this has the same effect as workers that are all taken.
public final class DisturbedAppendQueue: AppendQueue {
    private let queue: any AppendQueue
    private let disk: DisturbedDisk
    private let remind: (@escaping () -> Void) -> Void
    /// Bounded like the requests of any queue: a log has few in flight.
    private var held = Backlog<(start: UInt64, pass: () -> Void)>()
    private var isReminderSet = false

    /// - Parameter remind: calls its argument after `DisturbedDisk.retryMilliseconds`, in a turn of the
    ///   thread that owns the queue.
    public init(
        _ queue: any AppendQueue, _ disk: DisturbedDisk, remind: @escaping (@escaping () -> Void) -> Void
    ) {
        self.queue = queue
        self.disk = disk
        self.remind = remind
    }

    public var name: String { queue.name }
    public var threadUse: DiskThreadUse { queue.threadUse }
    public var pendingCount: Int { queue.pendingCount + held.count }
    public var completionDescriptor: Int32? { queue.completionDescriptor }
    public var hasDeliverableEvents: Bool { queue.hasDeliverableEvents || isFirstDue }

    private var isFirstDue: Bool { held.first.map { !disk.holds(syncAt: $0.start) } ?? false }
    private var isUndisturbed: Bool { held.isEmpty && disk.disturbance == nil }

    public func write(
        _ slices: [BufferSlice], to file: any File, at position: Int64, thenSync: Bool,
        _ token: CompletionToken, _ handler: any AppendCompletionHandler
    ) {
        if isUndisturbed {
            return queue.write(slices, to: file, at: position, thenSync: thenSync, token, handler)
        }
        hold { [queue] in queue.write(slices, to: file, at: position, thenSync: thenSync, token, handler) }
    }

    public func sync(_ file: any File, _ token: CompletionToken, _ handler: any AppendCompletionHandler) {
        if isUndisturbed { return queue.sync(file, token, handler) }
        hold { [queue] in queue.sync(file, token, handler) }
    }

    public func sync(
        directory: any OpenDirectory, _ token: CompletionToken, _ handler: any AppendCompletionHandler
    ) {
        if isUndisturbed { return queue.sync(directory: directory, token, handler) }
        hold { [queue] in queue.sync(directory: directory, token, handler) }
    }

    /// The calls of a job are disturbed on its own thread.
    public func perform(
        _ job: any DiskJob, onDevice device: UInt64, _ token: CompletionToken,
        _ handler: any AppendCompletionHandler
    ) {
        queue.perform(job, onDevice: device, token, handler)
    }

    private func hold(_ pass: @escaping () -> Void) {
        held.append((start: disk.now, pass: pass))
        setReminder()
    }

    /// The turn of the reminder finds `hasDeliverableEvents` true if a request is due.
    private func setReminder() {
        if isReminderSet || held.isEmpty { return }
        isReminderSet = true
        remind { [weak self] in
            self?.isReminderSet = false
            self?.setReminder()
        }
    }

    private func passDueRequests() { while isFirstDue { held.removeFirst()?.pass() } }

    public func submit() {
        passDueRequests()
        queue.submit()
    }

    @discardableResult
    public func poll(waitNanoseconds: UInt64?) -> Int {
        passDueRequests()
        let deadline = waitNanoseconds.map { disk.now.addingSaturated($0) }
        while !held.isEmpty {
            let delivered = queue.poll(waitNanoseconds: 0)
            if delivered > 0 || disk.now >= deadline ?? .max { return delivered }
            disk.sleep()
            passDueRequests()
        }
        return queue.poll(waitNanoseconds: deadline.map { $0.subtractingSaturated(disk.now) })
    }
}
