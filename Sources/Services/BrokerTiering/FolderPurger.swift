internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import RecordFormat
internal import RemoteLog
internal import Settings
internal import Transport

/// Deletes the objects of topics that are deleted or no longer tiered.
///
/// It deletes only folders that the metadata name, so a new cluster never touches those of a lost one. A
/// deposed leader may still finish an upload, so a folder is purged several times before it is forgotten.
final class FolderPurger {
    private unowned let service: TieringService
    private let core: LaneCore
    private var progress: [RemoteLogID: (count: Int, dueMoment: UInt64)] = [:]
    /// Those of the current round that have not begun.
    private var waiting: [RemoteLogID] = []
    private var runningCount = 0
    private var hasChanges = true

    /// One sweep interval apart.
    private static let purgeCount = 6
    /// Leaves threads for the manifests of other topics.
    private static let runningLimit = 4

    init(_ service: TieringService) {
        self.service = service
        core = service.core
    }

    /// A folder may have been given up, or another broker may have been in charge.
    func noteChange() { hasChanges = true }

    func tick() {
        guard runningCount == 0 else { return }
        let image = core.metadata.remoteLogs
        if exchange(&hasChanges, with: false) {
            for id in image.logs.keys where image.folders[id.topicID] != id.folder && progress[id] == nil {
                let isLive = CommittedLog(id, core.metadata)?.manifest.phase == .live
                progress[id] = (0, isLive ? core.lane.moment(afterMilliseconds: graceMilliseconds) : 0)
            }
        }
        progress = progress.filter { image.logs[$0.key] != nil }
        waiting = progress.filter { $0.value.dueMoment <= core.lane.now }.map(\.key)
        purgeNext()
    }

    private var graceMilliseconds: Int64 {
        min(
            core.settings[TopicSettings.fileDeleteDelayMilliseconds],
            core.settings[BrokerSettings.remoteSweepMilliseconds])
    }

    private func purgeNext() {
        while runningCount < Self.runningLimit, let id = waiting.popLast() {
            guard let log = CommittedLog(id, core.metadata) else { continue }
            runningCount += 1
            service.storage.run(.upkeep, for: core.lane) {
                try $0.writer.purge(log.manifest, log.keys)
            } then: { [self] result in
                runningCount -= 1
                service.storage.failures.note("deletion of a topic", result, now: core.monotonicTime)
                if case .success(let isOwn) = result { finishPurge(of: id, isOwn: isOwn) }
                purgeNext()
            }
        }
    }

    private func finishPurge(of id: RemoteLogID, isOwn: Bool) {
        let count = (progress[id]?.count ?? 0) + 1
        progress[id] = (
            count, core.lane.moment(afterMilliseconds: core.settings[BrokerSettings.remoteSweepMilliseconds])
        )
        if isOwn, count < Self.purgeCount { return }
        // A described folder with objects that the metadata do not name would look like a newer topic.
        guard isOwn || service.describer.hasDescribedTopics else {
            progress[id]?.dueMoment = 0
            return
        }
        service.commit(CommitRemoteLog(nil, of: id, leaderEpoch: .none, core)) { [self] refusal in
            if refusal != nil { progress[id]?.dueMoment = 0 }
        }
    }
}
