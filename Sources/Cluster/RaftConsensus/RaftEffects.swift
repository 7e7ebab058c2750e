// The effects of a `RaftNode`, and the contract of its driver: the code that does the node's input and
// output. The driver's loop is:
//
//   1. Pass in one input: a message, a completion, a proposal or the time.
//   2. Call `takeEffects` until it returns nothing, and carry out the effects in order. For `send`, read the
//      records that the message refers to from the log.
//   3. For `persist`, write the election state atomically and sync it, then report `.persisted`. Until then
//      the node holds back all later effects, so a crash cannot lose a vote that was already sent.
//   4. Queue log changes in order. When a change and all earlier ones are on stable storage, report
//      `.logSynced` with the change's sequence number (`LogTicket`). A crash must not reorder a truncation
//      and an append.
//   5. Call `tick` at `nextDeadline` or earlier.
//   6. Optionally, report requests whose connection was lost or refused (`requestFailed`), so that a new
//      leader is elected sooner, and parts of responses (`requestAdvanced`), so that long ones can finish.
//
// A driver that cannot carry out an effect must stop. After a restart it creates a new node from the state on
// disk.

internal import Base

/// A node's election state (epoch, leader and vote), which must survive a crash (KIP-595: `quorum-state`).
public struct QuorumPromise: Hashable, Sendable {
    /// The highest epoch that the node has seen.
    public var epoch: RaftEpoch
    /// The leader of the epoch, once it is known.
    public var leaderID: Int32?
    /// The candidate that the node voted for in this epoch, if any.
    public var voted: ReplicaKey?

    public init(epoch: RaftEpoch = 0, leaderID: Int32? = nil, voted: ReplicaKey? = nil) {
        self.epoch = epoch
        self.leaderID = leaderID
        self.voted = voted
    }
}

/// Identifies one write of a node's election state (epoch, leader and vote) to disk. The code that does the
/// write passes this value back to the node to report that the write is complete.
public struct PersistToken: Hashable, Sendable {
    let number: UInt64
}

/// An action that a `RaftNode` needs carried out, such as a disk write or a message to send. The node does no
/// input or output itself. The code that does it for the node is called the driver.
public enum RaftEffect: Hashable, Sendable {
    /// Write and sync the election state, then report `.persisted`.
    case persist(QuorumPromise, PersistToken)
    /// Append the batches to the log, and report `.logSynced` when they are synced.
    case append([RaftBatch], LogTicket)
    /// Truncate the log to this offset, and report `.logSynced` when the truncation is durable.
    case truncate(to: RaftOffset, LogTicket)
    /// Replace the log with an empty one that starts at the snapshot's end, load the state from the snapshot,
    /// and report `.logSynced`.
    case resetLog(to: SnapshotID, LogTicket)
    /// The records before this offset are covered by a snapshot, and may be deleted at any time.
    case deleteRecords(before: RaftOffset)
    case send(RaftMessage)
    /// Write a chunk of a snapshot that is being downloaded. Position 0 starts the file again.
    case writeSnapshot(SnapshotID, position: Int64, bytes: [UInt8])
    /// The download is complete: verify, sync and install the snapshot file, then report `.snapshotCompleted`
    /// or `.snapshotFailed`.
    case completeSnapshot(SnapshotID)
    /// The high watermark has advanced: all records before this offset are committed.
    case advanceHighWatermark(to: RaftOffset)
    /// Reports a change of role. After a loss of leadership, the outcome of pending proposals is unknown.
    case becameRole(RaftRole, epoch: RaftEpoch, leaderID: Int32?)
    /// Stop the node for good: it has found a fault, such as a conflict between its log and the leader's.
    case halt(RaftFault)
}

/// A report to a `RaftNode` that a disk operation that the node requested has finished.
public enum RaftCompletion: Hashable, Sendable {
    case persisted(PersistToken)
    /// This change of the log and all before it are on stable storage.
    case logSynced(LogTicket)
    /// The downloaded snapshot is verified and installed. `voters` is the voter set that it contains.
    case snapshotCompleted(SnapshotID, voters: Quorum)
    /// The downloaded snapshot was invalid, or could not be written.
    case snapshotFailed(SnapshotID)
}

/// A violation of Raft's guarantees, caused by another node or by a disk. The node halts when it finds one.
public enum RaftFault: Error, Hashable, Sendable, CustomStringConvertible {
    case twoLeaders(epoch: RaftEpoch, known: Int32, other: Int32)
    case truncationBelowHighWatermark(to: RaftOffset, highWatermark: RaftOffset)
    case snapshotBelowHighWatermark(SnapshotID, highWatermark: RaftOffset)
    case noEpochLeft(RaftEpoch)

    public var description: String {
        switch self {
        case .twoLeaders(let epoch, let known, let other):
            "nodes \(known) and \(other) both lead epoch \(epoch)"
        case .truncationBelowHighWatermark(let offset, let highWatermark):
            "the leader's log diverges from this one at \(offset), below the high watermark \(highWatermark)"
        case .snapshotBelowHighWatermark(let id, let highWatermark):
            "the leader's snapshot \(id) ends below the high watermark \(highWatermark)"
        case .noEpochLeft(let epoch):
            "no election can follow epoch \(epoch); restore the cluster from a backup"
        }
    }
}

/// A queue of the actions (effects) that a `RaftNode` has requested and that have not been started yet.
/// Actions queued after a write of the election state are held back until that write is durable.
struct EffectQueue: Hashable, Sendable {
    private(set) var effects: [RaftEffect] = []
    private(set) var awaited: PersistToken?
    private var lastToken: UInt64 = 0
    private var keptToken: UInt64 = 0

    /// The limit on effects that may queue up behind an unfinished write of the election state. At the limit
    /// the node drops incoming messages, which Raft tolerates. Without it, a slow disk could fill the memory.
    static let maximumHeldEffects = 1000

    var isFull: Bool { hasPromiseUnderWay && effects.count >= Self.maximumHeldEffects }

    /// Whether a write of the election state is still pending, so that new effects are held back.
    var hasPromiseUnderWay: Bool { lastToken != keptToken }

    mutating func add(_ effect: RaftEffect) { effects.append(effect) }

    /// Queues a write of the election state. Replaces a queued write that the driver has not taken yet: the
    /// newer state supersedes the older one, so one write is enough for both.
    mutating func persist(_ promise: QuorumPromise) {
        lastToken += 1
        let effect = RaftEffect.persist(promise, PersistToken(number: lastToken))
        let waiting = effects.firstIndex { if case .persist = $0 { true } else { false } }
        if let waiting { effects[waiting] = effect } else { effects.append(effect) }
    }

    /// Removes and returns the effects up to and including the next write of the election state. Returns none
    /// while such a write is in progress.
    mutating func removeReadyEffects() -> [RaftEffect] {
        if awaited != nil { return [] }
        for (index, effect) in effects.enumerated() {
            guard case .persist(_, let token) = effect else { continue }
            awaited = token
            defer { effects.removeFirst(index + 1) }
            return Array(effects[...index])
        }
        defer { effects = [] }
        return effects
    }

    mutating func persisted(_ token: PersistToken) {
        invariant(token == awaited, "promise \(token.number) is kept, which nobody waits for")
        awaited = nil
        keptToken = token.number
    }

    /// Lets queued effects proceed although the election state is not on disk yet. That is unsafe, and is
    /// used only by tests that check that the simulation detects the resulting errors.
    mutating func stopWaiting() {
        awaited = nil
        keptToken = lastToken
    }
}
