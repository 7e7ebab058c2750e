internal import Base
internal import ClusterMetadata
internal import LogStorage
internal import RaftController
internal import RecordFormat
internal import SystemIO

/// Removes the `-stray` folders of topics whose deletion is in the metadata log, and measures the others for
/// health. A log directory without strays is listed once. On the first lane.
final class StrayWatch {
    private struct Progress: Sendable {
        var isBusy = false
        /// The folders for which the metadata log was searched in vain.
        var searched: Set<String> = []
    }

    private let workers: BlockingWork
    private let directories: [(directory: LogDirectory, progress: Locked<Progress>)]
    private var callCount = 0

    /// Known strays are measured again at every so many calls, because an operator may have removed them.
    private static let callsPerLook = 5

    init(_ store: LogStore, _ workers: BlockingWork) {
        self.workers = workers
        directories = store.directories.map { ($0.directory, Locked(Progress())) }
    }

    /// Call it about once a second.
    func update(_ controller: Controller) {
        callCount += 1
        for (directory, progress) in directories where directory.failure == nil {
            let strays = directory.strays
            guard strays.isOutdated || callCount % Self.callsPerLook == 0 && !strays.known.isEmpty,
                !progress.withLock({ exchange(&$0.isBusy, with: true) })
            else { continue }
            let (topics, deletions) = (controller.image.topics, RecordedDeletions(controller))
            let isSent = workers.submit(for: .maintenance(of: directory.path)) {
                let unknown = strays.list().filter { $0.topicID.map { topics[$0] == nil } ?? false }
                let paths = Set(unknown.map(\.path))
                if !paths.isSubset(of: progress.withLock { $0.searched }) {
                    Self.remove(unknown, of: deletions.topicIDs(), in: directory)
                }
                progress.withLock { $0 = Progress(searched: paths) }
            }
            if !isSent { progress.withLock { $0.isBusy = false } }
        }
    }

    private static func remove(
        _ folders: [StrayFolders.Folder], of deleted: Set<TopicID>, in directory: LogDirectory
    ) {
        for folder in folders where folder.topicID.map(deleted.contains) == true {
            let path = LogField("path", folder.path)
            do {
                try directory.strays.remove(folder)
                directory.logger.log(.info, "stray log removed: its topic was deleted", [path])
            } catch {
                directory.logger.log(.warn, "stray log not removed", [path, LogField("reason", "\(error)")])
            }
        }
    }
}
