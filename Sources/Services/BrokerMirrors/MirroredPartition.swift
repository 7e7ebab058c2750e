internal import Base
internal import BrokerCoordinators
internal import BrokerCore
internal import ClusterMetadata
internal import Coordinators
internal import KafkaProtocol
internal import LogStorage
internal import Mirror
internal import RecordFormat
internal import Replication
internal import Settings
internal import SystemIO
internal import Transport

/// A partition of a mirror that this lane leads, and the changes that the mirror makes to its log.
final class MirroredPartition {
    let leader: LeaderReplica
    let name: TopicPartition
    var stage = MirrorStage.fenced
    var sourceID = TopicID.none
    var sourceEpoch = LeaderEpoch.none
    /// Nil until the last batch is read from the log.
    var copy: PartitionCopy?
    var lag: CopyLag
    /// The lag when a promotion ended the copying.
    private var finalLagMilliseconds: Int64?
    /// The source's log start, as long as this log has to follow it.
    var sourceStart = Offset.zero
    /// Nil while the partition waits for the source's metadata, or is not to be fetched.
    weak var fetcher: SourceFetcher?
    /// It waits for its disk.
    var isBusy = false
    /// The last error, and since when there have been errors.
    var trouble: (reason: String, since: Duration)?
    var stopReason: String?
    var isStopStored = false
    private var acceptedGapEnd = Offset.zero
    /// When the topic began to follow, or this log was last seen empty; in milliseconds since the Unix epoch.
    private var startTime: Int64 = 0
    /// Where the log ended a window ago, and the bytes since then.
    private var window = (end: Offset.zero, byteCount: 0)

    /// The leader is at most two of these and two responses ahead of its in-sync replicas, which would
    /// otherwise fall out of sync.
    private static let windowByteCount = 4 << 20
    /// Shorter trouble, such as an election at the source, is not reported.
    private static let graceTime = Duration.seconds(3)

    init(_ leader: LeaderReplica, now: Duration) {
        self.leader = leader
        name = leader.partition
        lag = CopyLag(now: now)
    }

    func takeState(_ topic: MirroredTopic, now: Duration) {
        if stage == .draining, topic.stage == .stopping {
            finalLagMilliseconds = report(isPaused: false, now: now).lagMilliseconds
        }
        if !stage.follows, topic.stage.follows { lag = CopyLag(now: now) }
        (stage, sourceID) = (topic.stage, topic.sourceID)
        acceptedGapEnd = topic.acceptedGapEnd(of: name.partition)
        startTime = max(startTime, topic.sinceMilliseconds)
        if let stored = topic.stopReason(of: name.partition) { (stopReason, isStopStored) = (stored, true) }
        if !stage.follows { trouble = nil }
    }

    /// See `PartitionCopy.gapLimit`. A source keeps a tombstone for `delete.retention.ms` after the record
    /// that it deletes could last be read.
    func gapLimit(_ core: LaneCore) -> Offset? {
        guard leader.log.configuration.cleanupPolicy.contains(.compact) else { return nil }
        let now = core.lane.timeSource.wallClockMilliseconds()
        guard let last = copy?.last else {
            startTime = now
            return nil
        }
        var behind = lag.age(at: core.monotonicTime).wholeMilliseconds
        // A new leader does not know when the copy was last complete.
        if !lag.isMeasured { behind = max(behind, now - max(last.maxTimestamp.rawValue, 0)) }
        // With a very short retention, every election would stop the partition.
        let limit = max(
            leader.log.configuration.deleteRetentionMilliseconds,
            core.settings[BrokerSettings.mirrorLagLimitMilliseconds])
        return min(behind, now.subtractingSaturated(startTime)) > limit ? acceptedGapEnd : nil
    }

    /// Whether more may be fetched; begins the next window if need be.
    func claimRoom() -> Bool {
        if window.byteCount < Self.windowByteCount { return true }
        guard leader.log.highWatermark >= min(window.end, leader.log.logEndOffset) else { return false }
        window = (leader.log.logEndOffset, 0)
        return true
    }

    func append(_ batches: BufferSlice, last: RecordBatchHeader, sourceEnd: Offset) throws(LogError) {
        try leader.appendCopied(batches, sourceEnd: sourceEnd)
        copy?.noteAppended(last: last)
        window.byteCount += batches.byteCount
    }

    /// Appends an abort marker for each open transaction. Its higher epoch fences the producer.
    func abortTransactions(_ core: LaneCore) {
        for entry in leader.log.producerEntries where entry.currentTransactionFirstOffset != nil {
            let epoch = ProducerEpoch(entry.producerEpoch.rawValue.addingSaturated(1))
            let end = TransactionEnd(
                producer: CoordinatorProducer(id: entry.producerID, epoch: epoch), isCommit: false,
                coordinatorEpoch: max(entry.coordinatorEpoch, 0), transactionVersion: 0)
            // The supervisor waits for the markers, and one that is lost is appended again.
            MarkerAppend { _ in }.run(end, name, core)
        }
    }

    /// Counts the responses that have left the partition out as signs that the source has nothing new.
    func updateLag() {
        if copy?.isConfirmed == true, let time = fetcher?.lastResponseTime { lag.noteUnchanged(until: time) }
    }

    func report(isPaused: Bool, now: Duration) -> MirrorProgressResponse.Partition {
        updateLag()
        var lasting = trouble.flatMap { now - $0.since >= Self.graceTime && !isPaused ? $0.reason : nil }
        var state = lasting == nil ? MirrorPartitionState.connecting : .retrying
        if trouble == nil, copy?.isConfirmed == true, lag.sourceEnd >= .zero { state = .copying }
        if let since = fetcher?.throttledSince, now - since >= Self.graceTime {
            lasting = "a quota of the source holds the mirror's fetches back"
        }
        // A promotion waits for the state `copying`.
        if leader.log.repairs.lacksRecords {
            (state, lasting) = (.retrying, "the copy has damaged records; see dmq cluster scrub --status")
        }
        if isPaused || !stage.follows { state = .idle }
        if stopReason != nil { state = .stopped }
        let age = finalLagMilliseconds ?? lag.age(at: now).wholeMilliseconds
        // A fetch that waits at the source would have brought new records at once.
        let isCurrent =
            state == .copying && leader.log.logEndOffset >= lag.sourceEnd
            && age <= 2 * SourceFetcher.waitMilliseconds
        return MirrorProgressResponse.Partition(
            partitionIndex: name.partition, leaderEpoch: leader.leaderEpoch, state: state.rawValue,
            reason: stopReason ?? lasting, highWatermark: leader.log.highWatermark,
            isReplicated: leader.isReplicated && !isBusy, sourceEndOffset: lag.sourceEnd,
            lagMilliseconds: isCurrent ? 0 : age,
            openTransactions: Int32(clamping: leader.log.openTransactionCount))
    }
}
