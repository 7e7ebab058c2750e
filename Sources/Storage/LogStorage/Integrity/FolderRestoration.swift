internal import Base
internal import RecordFormat
internal import SystemIO

/// Gives an open log its folder and its small files back, and has the segments checked whose files are gone.
/// The usual repair then copies them from their open descriptors, or from other copies.
public enum FolderRestoration {
    /// Starts the restoration as file work. If it fails, the log's next write asks for another one.
    public static func start(of log: PartitionLog) {
        guard !log.isClosed, !log.isLeavingLane, !log.integrity.isRestoringFolder else { return }
        log.integrity.isRestoringFolder = true
        let (topicID, bases) = (log.topicID, log.segments.all.map(\.baseOffset))
        let lost = Locked(Set<Offset>())
        let work = { @Sendable (place: LogPlace) in
            for base in bases where try place.fileSystem.attributes(of: place.filePath(.log, base)) == nil {
                lost.withLock { _ = $0.insert(base) }
            }
            if try place.directory.removedFiles.restoreFolder(place.path) {
                place.directory.ledger.noteRepaired(place.path, "the folder was removed")
            }
            if let topicID { try StateFileCheck.restore(topicID, in: place) }
        }
        // The job logs its failure.
        try? log.fileWork.start("restoration of the folder", work) { error in
            log.integrity.isRestoringFolder = false
            let bases = lost.withLock { $0 }
            for segment in log.segments.all where bases.contains(segment.baseOffset) { segment.suspect() }
            if error == nil { StateFileCheck.start(of: log) {} }
        }
    }
}
