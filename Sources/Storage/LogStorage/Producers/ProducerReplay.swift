internal import Base
internal import RecordFormat
internal import SystemIO

/// What another thread needs to derive the producer state of a log from its files.
struct ProducerReplay {
    /// Copies of the log's segments.
    let segments: SegmentList
    let builder: ProducerStateBuilder
    private let logStartOffset: Offset

    init(of log: PartitionLog) {
        let place = log.place.copy()
        segments = log.segments.copy(in: place)
        builder = ProducerStateBuilder(
            place: place, context: ScanContext(timeSource: log.lane.timeSource),
            configuration: log.configuration, logger: log.logger)
        // Replay from the log start offset on disk if that is lower than the one in memory. After a crash the
        // log starts there again, and a snapshot of the state built here must then cover those records too.
        logStartOffset = min(log.logStartOffset, log.checkpointed.logStartOffset)
    }

    /// Derives the state at `endOffset` from the newest usable snapshot and the batches after it.
    func run(upTo endOffset: Offset) throws(LogError) -> ProducerStateBuilder.Result {
        try builder.build(segments: segments, logStartOffset: logStartOffset, endOffset: endOffset)
    }
}

/// Replaces a log's producer state by the one that its written records give. The log takes no appends from
/// when the step is queued until it has ended.
final class ReplayStep: LogStep {
    /// Set for a repair, whose snapshots after this offset were derived without some batches.
    private let doubtfulOffset: Offset?
    private let then: (LogError?) -> Void
    private var source: (replay: ProducerReplay, endOffset: Offset)?
    private var built: ProducerStateBuilder.Result?

    var kind: StepKind { doubtfulOffset == nil ? .replay : .replayForRepair }

    init(doubting doubtfulOffset: Offset? = nil, then: @escaping (LogError?) -> Void = { _ in }) {
        (self.doubtfulOffset, self.then) = (doubtfulOffset, then)
    }

    func begin(_ log: PartitionLog) -> Bool {
        invariant(
            log.truncationState.awaitsReplay && log.writtenEndOffset == log.logEndOffset,
            "\(log.path) has taken appends before the replay of its producers")
        if let doubtfulOffset {
            log.truncationState.invalidateCheckpoints()
            log.snapshots.forget(above: doubtfulOffset)
        }
        source = (ProducerReplay(of: log), log.writtenEndOffset)
        return true
    }

    func perform() throws {
        guard let (replay, endOffset) = source.take() else { return }
        if let doubtfulOffset { try replay.builder.place.removeSnapshots(above: doubtfulOffset) }
        built = try replay.run(upTo: endOffset)
    }

    func finish(_ log: PartitionLog, failure: LogError?) {
        if let built = built.take() { log.takeProducers(built) }
        if let failure { log.repairs.suspect(failure) }
        if failure == nil || !kind.isOwed { log.truncationState.awaitsReplay = false }
        then(failure)
    }
}
