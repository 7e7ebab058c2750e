internal import Base
internal import RecordFormat

/// The in-sync replicas (ISR) of a partition as its leader sees them (KIP-497).
///
/// | state | `committed` | counts for the high watermark |
/// | --- | --- | --- |
/// | nothing proposed | what the controller said last | `committed` |
/// | replicas are to be added | unchanged | `committed` and those to be added |
/// | replicas are to be removed | unchanged | `committed` |
///
/// The controller may have carried a proposal out before its leader hears of it. So a replica that is to be
/// added counts at once, for it may be elected; and one that is to be removed counts until the removal is
/// confirmed, for it may still be elected.
struct InSyncReplicas {
    /// Node IDs, as the controller confirmed them.
    private(set) var committed: [Int32] { didSet { count = committed.count } }
    /// The size of `committed`, stored so that an append need not load the list.
    private(set) var count: Int
    private(set) var partitionEpoch: Int32
    private(set) var pending: Pending?
    /// Nothing is proposed before, as the controller has just refused something.
    private var pauseEnd: Duration?

    struct Pending {
        let proposal: InSyncProposal
        /// Nil while the controller has it.
        var retryTime: Duration?
    }

    init(_ committed: [Int32], partitionEpoch: Int32) {
        self.committed = committed
        count = committed.count
        self.partitionEpoch = partitionEpoch
    }

    /// Whether a replica counts for the high watermark.
    func counts(_ nodeID: Int32) -> Bool {
        if committed.contains(nodeID) { return true }
        return pending?.proposal.inSyncReplicas.contains { $0.nodeID == nodeID } ?? false
    }

    /// Takes over what the controller has confirmed. What was proposed for an earlier partition epoch has
    /// been carried out by that, or never will be: the controller refuses it.
    /// - Returns: false where that is older than what is known.
    mutating func applyCommitted(_ replicas: [Int32], partitionEpoch epoch: Int32) -> Bool {
        if epoch < partitionEpoch { return false }
        if epoch > partitionEpoch { pending = nil }
        committed = replicas
        partitionEpoch = epoch
        return true
    }

    mutating func propose(_ proposal: InSyncProposal) {
        invariant(pending == nil, "one change of in-sync replicas at a time")
        invariant(proposal.partitionEpoch == partitionEpoch, "a proposal changes the latest known state")
        pending = Pending(proposal: proposal, retryTime: nil)
    }

    /// Whether something may be proposed: one change at a time.
    func mayPropose(_ now: Duration) -> Bool {
        if pending != nil { return false }
        guard let pauseEnd else { return true }
        return now >= pauseEnd
    }

    /// What was proposed is confirmed.
    mutating func finish() { pending = nil }

    /// The controller has not carried the proposal out and will not.
    mutating func withdraw(pausingUntil time: Duration) {
        pending = nil
        pauseEnd = time
    }

    /// The same is proposed again at `time`, unless the metadata say something new before.
    mutating func retry(at time: Duration) { pending?.retryTime = time }

    /// The proposal, if it is time to send it again.
    mutating func takeDue(_ now: Duration) -> InSyncProposal? {
        guard let due = pending?.retryTime, due <= now else { return nil }
        pending?.retryTime = nil
        return pending?.proposal
    }
}

/// How often the in-sync replicas of partitions that are led here have changed.
public struct InSyncChanges: Sendable, Equatable {
    /// A replica was no longer in sync.
    public private(set) var shrinkCount = 0
    /// A replica was in sync again.
    public private(set) var expansionCount = 0

    mutating func note(_ before: [Int32], _ after: [Int32]) {
        if before.contains(where: { !after.contains($0) }) { shrinkCount += 1 }
        if after.contains(where: { !before.contains($0) }) { expansionCount += 1 }
    }
}
