internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// Keeps `.dmq_committed` up to date. The recovery point is seconds behind, so without this file a start
/// after a crash would take damage in the latest committed records for a torn tail. The file is not synced:
/// an older value is still true.
final class CommittedOffsetWriter {
    private let folder: MetadataFolder
    private let worker: FileWorker
    private var wanted = Offset.zero
    private var written: Offset?
    private(set) var isWriting = false

    init(_ folder: MetadataFolder, _ worker: FileWorker) {
        self.folder = folder
        self.worker = worker
    }

    /// Queues a write of `offset`, below which the log must be committed and synced.
    func note(_ offset: Offset) {
        wanted = offset
        guard !isWriting, offset > .zero, offset != written, folder.directory.failure == nil else { return }
        isWriting = true
        let work = { @Sendable [folder] in
            do throws(IOError) { try folder.overwrite(.committed, [offset.rawValue]) } catch {
                if !error.isPassing, error.errno != .noSuchFile { folder.directory.fail(error) }
            }
        }
        (worker.submit ?? runAtOnce)(folder.directory, work) { [weak self] in
            guard let self else { return }
            (isWriting, written) = (false, offset)
            note(wanted)
        }
    }

    /// Has the next `note` write the file even if the offset is the same.
    func forgetFile() { written = nil }
}

/// Stands in for `FileWorker.submit` where there is no other thread.
func runAtOnce(_: LogDirectory, _ work: @escaping @Sendable () -> Void, _ then: @escaping () -> Void) {
    work()
    then()
}
