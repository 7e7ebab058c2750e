internal import Base
internal import RecordFormat
internal import SystemIO

/// Makes the folder, the file names and the topic ID of a new log durable, before its first change. See
/// `PendingLogCreation`.
final class SavingStep: LogStep {
    /// Whether the syncs may run beside each other in the append queue. The writer is held meanwhile.
    private var queuesSyncs: Bool
    private var source: (creation: PendingLogCreation, files: SegmentFiles)?
    private var syncs: FileSyncs?

    var kind: StepKind { .save }

    init(queuesSyncs: Bool) { self.queuesSyncs = queuesSyncs }

    func begin(_ log: PartitionLog) -> Bool {
        guard let creation = log.fileWorkState.creation else { invariantFailed("\(log.path) is saved twice") }
        source = (creation, log.writer.active.segment.files.copy(in: log.place.copy()))
        queuesSyncs = queuesSyncs && creation.topicID != nil && log.writer.disk.mayHoldFiles
        return true
    }

    func perform() throws {
        guard let (creation, files) = source.take() else { return }
        let syncs = try creation.prepareSyncs(of: files.file(), in: files.place)
        if queuesSyncs { self.syncs = syncs } else { try syncs.perform() }
    }

    func finish(_ log: PartitionLog, failure: LogError?) {
        guard failure == nil else { return }
        guard let syncs = syncs.take() else { return log.noteSaved() }
        let writer = log.writer
        writer.durability.sync(syncs, for: .creation)
        writer.hold { [unowned log] () throws(LogError) in
            do throws(LogError) {
                try log.directory.writing { try syncs.perform() }
            } catch {
                log.writer.failForGood(error)
                throw error
            }
            log.noteSaved()
        }
    }
}
