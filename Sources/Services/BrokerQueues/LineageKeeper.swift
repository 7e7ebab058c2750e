internal import BrokerCore
internal import ClusterMetadata
internal import LogStorage
internal import Mirror
internal import Queues
internal import RecordFormat
internal import RemoteLog
internal import Replication

/// Keeps the stored state of a share partition tied to the log of its leader; see `LogLineage`.
struct LineageKeeper {
    private var lineage: LogLineage?
    private let generation: Int64

    /// Finds out whether the log still has the records of a state. Nil while an evicted batch is downloaded,
    /// and while a reversed mirror copies these records anew.
    init?(_ stored: StoredState, _ queueLog: QueueLog, remote: CommittedLog?, mirrored: MirroredTopic?)
        throws(LogError)
    {
        let log = queueLog.leader.log
        let (epochs, end, localStart) = (
            Self.epochs(of: log), log.logEndOffset.rawValue, log.logStartOffset.rawValue
        )
        lineage = stored.lineage
        generation = mirrored?.generation ?? 0
        // A reversal sets groups back by itself.
        let isReversed = generation > 0 && lineage != nil && lineage?.generation != generation
        if isReversed, mirrored?.stage.follows == true, end < stored.endOffset { return nil }
        if mirrored?.stage == .cutting { return nil }
        let known = isReversed ? nil : lineage
        var common = max(known?.commonEnd(with: epochs, endOffset: end) ?? end, localStart)
        // The log knows no epochs of evicted records. The manifest has the last epoch of each segment, so the
        // state is cut back to the beginning of one.
        let last = min(stored.endOffset, localStart) - 1
        if common == localStart, let epoch = known?.latestEpoch,
            let later = remote?.manifest.first(where: { $0.lastEpoch > epoch }),
            case let start = max(later.startOffset.rawValue, queueLog.startOffset), start <= last
        {
            guard let batch = try queueLog.batches(from: last, byteCount: 1).first else { return nil }
            if batch.header.partitionLeaderEpoch > epoch { common = start }
        }
        if common < stored.endOffset {
            lineage = LogLineage(after: lineage, epochs: epochs, cutOffset: common)
        }
    }

    /// Where the state was cut, until that is stored.
    var cutOffset: Int64? { lineage?.cutOffset }
    /// Whether a write is due even if no record changes.
    var needsWrite: Bool { lineage?.generation != generation || cutOffset != nil }

    private static func epochs(of log: PartitionLog) -> [LogLineage.Epoch] {
        log.knownLeaderEpochs.map { ($0.epoch, $0.startOffset.rawValue) }
    }

    /// Adds the lineage to a change that is about to be written.
    mutating func sign(_ change: StoredState, _ log: PartitionLog?) -> StoredState {
        if let log,
            lineage?.generation != generation || lineage?.latestEpoch != log.knownLeaderEpochs.last?.epoch
        {
            lineage = LogLineage(after: lineage, epochs: Self.epochs(of: log), cutOffset: cutOffset)
            lineage?.generation = generation
        }
        var change = change
        change.lineage = lineage
        return change
    }

    mutating func noteStored() { lineage?.cutOffset = nil }
}
