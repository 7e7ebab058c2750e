internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Synchronization
internal import Transport

/// What a session remembers of a partition, so that neither side repeats itself (KIP-227). It waits at the
/// partition for the session, also between two fetches.
final class FetchSessionPart: FetchWaiter, @unchecked Sendable {
    // @unchecked: `route` is touched on the partition's lane, `hasLeft` on both, all else on the session's.

    var part: FetchPart
    /// Whether it is among the partitions that fetches read.
    var isActive = true
    /// The partition has changed since the last read began.
    var hasChanges = false
    /// The index of its item in the last fetch that has read it.
    var itemIndex = 0
    /// Identifies it in the `RememberedFetch` of its session, if that has one.
    var entryIndex = 0
    /// As the client was last told; -2 before it was told anything.
    private var highWatermark = Offset(-2)
    private var logStartOffset = Offset(-2)
    /// Nil once it has left the session.
    private var session: FetchSession?
    private let hasLeft = Atomic(false)
    /// The route of change notifications; nil unless it waits at the partition.
    private var route: (owner: Lane, home: Lane)?

    init(_ part: FetchPart, of session: FetchSession) {
        self.part = part
        self.session = session
    }

    func leave() {
        session = nil
        isActive = false
        hasLeft.store(true, ordering: .relaxed)
    }

    // MARK: What the client knows

    /// Whether the client knows the offsets in `answer`.
    func knows(_ answer: FetchAnswer) -> Bool {
        highWatermark == answer.highWatermark && logStartOffset == answer.logStartOffset
    }

    /// Whether the answer is new to the client; if so, records it as sent.
    func recordIfChanged(_ item: FetchItem) -> Bool {
        guard item.answer.byteCount > 0 || item.answer.isUrgent || !knows(item.answer) else { return false }
        // An error is told again as long as it lasts.
        let hasFailed = item.answer.error != .none
        highWatermark = hasFailed ? Offset(-1) : item.answer.highWatermark
        logStartOffset = hasFailed ? Offset(-1) : item.answer.logStartOffset
        return true
    }

    // MARK: On the partition's lane

    /// Has the session told when the partition changes next.
    func wait(at replica: any ReadableReplica, limit: ReadLimit, on owner: Lane, for home: Lane) {
        if route != nil { return }
        route = (owner, home)
        replica.wait(self, part: 0, limit: limit)
    }

    func isFinished(part: Int) -> Bool { hasLeft.load(ordering: .relaxed) }

    func partitionAdvanced(part: Int) {
        guard let (owner, home) = route.take() else { return }
        if home === owner {
            session?.noteChange(of: self)
        } else {
            _ = home.submit(from: owner, mayVisit: true) { [self] in session?.noteChange(of: self) }
        }
    }
}
