internal import Base
internal import ClusterMetadata
internal import RecordFormat

/// Expires client sessions that miss their heartbeats, while this node is the active controller.
///
/// Heartbeats are not written to the log; only this object knows their times. So a new active controller
/// restarts the time-out of every session. A controller whose process was paused does the same, because it
/// could not receive heartbeats. A session may therefore expire late, but never early.
final class SessionKeeper: MetadataObserver {
    private unowned let controller: Controller
    private let timeSource: any TimeSource
    /// When each session expires without another heartbeat, in milliseconds of the monotonic clock.
    private var ends: [SessionID: Int64] = [:]
    /// When to check each session for expiry. A heartbeat does not update this queue. Instead, a check that
    /// finds the session still alive schedules the next check.
    private var deadlines = DeadlineQueue<SessionID>()
    /// The epoch in which this node tracks the sessions; nil while it is not the active controller.
    private var epoch: LeaderEpoch?
    private var lastTick: Int64 = 0

    /// If more than this time passes between two calls of `tick`, the process is assumed to have been paused.
    /// Normally `tick` runs about once a second.
    private static let standstillMilliseconds: Int64 = 3_000
    /// The delay before a failed `EndSession` command is retried.
    private static let retryMilliseconds: Int64 = 1_000

    init(_ controller: Controller, timeSource: any TimeSource) {
        self.controller = controller
        self.timeSource = timeSource
    }

    private var now: Int64 { Int64(timeSource.monotonicNanoseconds() / 1_000_000) }

    /// Records a heartbeat of a session, which restarts its time-out.
    func hear(_ id: SessionID) {
        follow()
        guard ends[id] != nil, let session = controller.image.coordination.sessions[id] else { return }
        ends[id] = now + session.timeoutMilliseconds
    }

    /// Ends the sessions that have timed out. Call it about once a second.
    func tick() {
        let now = now
        if now - lastTick > Self.standstillMilliseconds { epoch = nil }
        lastTick = now
        follow()
        while epoch != nil, let (id, _) = deadlines.takeDue(now) {
            guard let end = ends[id] else { continue }
            if end > now {
                deadlines.add(id, at: end)
                continue
            }
            controller.submit(EndSession(id)) { [weak self] result in
                guard case .failure = result, let self, ends[id] != nil else { return }
                deadlines.add(id, at: self.now + Self.retryMilliseconds)
            }
        }
    }

    /// Restarts all session time-outs if this node has become the active controller, or forgets them if it no
    /// longer is.
    private func follow() {
        let current = controller.isActive ? controller.epoch : nil
        if current == epoch { return }
        epoch = current
        ends = [:]
        deadlines = DeadlineQueue()
        if current == nil { return }
        for (id, session) in controller.image.coordination.sessions { keep(id, session) }
    }

    private func keep(_ id: SessionID, _ session: SessionImage) {
        let end = now + session.timeoutMilliseconds
        ends[id] = end
        deadlines.add(id, at: end)
    }

    func metadataAdvanced(_ update: MetadataUpdate) {
        if epoch == nil { return }
        for id in update.delta.coordination.sessions {
            let session = controller.image.coordination.sessions[id]
            if let session, ends[id] == nil { keep(id, session) }
            if session == nil { ends[id] = nil }
        }
    }

    func metadataReplaced(_ image: MetadataImage) { epoch = nil }
}
