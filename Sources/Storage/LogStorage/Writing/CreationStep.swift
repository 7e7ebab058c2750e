internal import Base
internal import RecordFormat
internal import SystemIO

/// Makes the folder and the first segment of a new log, and syncs nothing. See `LogCreations`.
final class CreationStep: LogStep {
    /// Is called if the log gets no files: the step has failed, or has found a log that was used before.
    private let onUnused: (PartitionLog, Result<RecoveredPartition, LogError>) -> Void
    private let open: (ScanContext) throws -> RecoveredPartition
    private var timeSource: (any TimeSource)?
    private var opened: RecoveredPartition?

    var kind: StepKind { .create }

    /// - Parameter open: creates or recovers the log's files, on any thread.
    init(
        _ open: @escaping (ScanContext) throws -> RecoveredPartition,
        onUnused: @escaping (PartitionLog, Result<RecoveredPartition, LogError>) -> Void
    ) {
        (self.open, self.onUnused) = (open, onUnused)
    }

    func begin(_ log: PartitionLog) -> Bool {
        invariant(log.writer.active.segment.files.state == .planned, "\(log.path) is created twice")
        timeSource = log.lane.timeSource
        return true
    }

    func perform() throws {
        guard let timeSource else { return }
        let recovered = try open(ScanContext(timeSource: timeSource))
        recovered.releaseFiles()
        opened = recovered
    }

    func finish(_ log: PartitionLog, failure: LogError?) {
        guard let opened = opened.take() else {
            let error = failure ?? log.writer.interruption
            log.fileWorkState.creationFailure = error
            return onUnused(log, .failure(error))
        }
        guard let creation = opened.contents.pendingCreation, opened.contents.logEndOffset == .zero else {
            return onUnused(log, .success(opened))
        }
        log.fileWorkState.creation = creation
        log.writer.active.segment.adopt(opened.contents.segments.active.files)
    }
}
