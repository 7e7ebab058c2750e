package import ClusterMetadata
package import LogStorage
internal import RaftController
internal import RecordFormat

/// Compares the reports of losses on this broker's disks with their notes in the metadata, so that a report
/// outlives its disk (decision 0060). The methods wait for the disk.
///
/// | note | folder | result |
/// | --- | --- | --- |
/// | none | of a loss that no copy makes up for | the note is made |
/// | of this broker | was removed by this process, or is no loss any more | the note is removed |
/// | of this broker | is missing, as on an empty or older volume | a new folder takes over |
/// | of a broker that has left | | a new folder takes over, on the heir |
package struct LossRegister: Sendable {
    typealias Change = (report: LossReport, isOpen: Bool)
    private typealias Loss = (report: LossReport, folder: StrayFolder)

    /// Where a report lies. Its topic is left out, because the folder's topic ID may be unreadable.
    private struct Place: Hashable {
        let directoryID: DirectoryID
        let folderID: UniqueID

        init(of report: LossReport) { (directoryID, folderID) = (report.directoryID, report.folderID) }
    }

    /// The losses in the online directories at one moment.
    private struct Folders {
        var unlisted: [(partition: TopicPartition, reason: RemovalReason)]
        var losses: [Loss]
    }

    /// The most changes in one request; the rest goes with the next.
    static let batchCount = 1000

    private let store: LogStore
    private let image: MetadataImage
    private let nodeID: Int32
    /// Whether this broker takes over the reports of those that have left.
    var isHeir = false
    /// The paths of the folders whose records the replica lacks although it has caught up.
    var confirmedLosses: Set<String> = []

    package init(_ store: LogStore, _ image: MetadataImage, nodeID: Int32) {
        (self.store, self.image, self.nodeID) = (store, image, nodeID)
    }

    /// Call it at the start, so that health knows these reports from its first moment.
    package func takeOverMissingReports() {
        guard image.lossReporters.contains(nodeID) else { return }
        let folders = readFolders()
        _ = takeOver(unheldNotes(folders.losses).missing, beside: folders) { true }
    }

    /// - Parameters:
    ///   - takenOver: the notes for which a new folder was seen. That may be discarded before they are
    ///     removed, and must not come back then.
    ///   - goesOn: is called before each new folder; false cancels the rest.
    func changes(takenOver: inout Set<LossReport>, goesOn: () -> Bool) -> [Change] {
        let folders = readFolders()
        var (ended, orphans) = unheldNotes(folders.losses)
        if isHeir { orphans += image.absentLossReporters.flatMap(image.lossReports).filter(isLeftBehind) }
        takenOver.formIntersection(orphans)
        let waiting = orphans.filter { !takenOver.contains($0) }
        takenOver.formUnion(takeOver(waiting, beside: folders, goesOn: goesOn))
        ended += orphans.filter(takenOver.contains)
        let noted = Set(image.lossReports(of: nodeID).map(Place.init))
        let new = folders.losses.filter { !noted.contains(Place(of: $0.report)) && isFinal($0.folder) }
        // No note may go before the one that replaces it is made.
        let opened: [Change] = new.map { ($0.report, true) }
        return Array((opened + ended.map { ($0, false) }).prefix(Self.batchCount))
    }

    /// The note that a folder has or would have; nil if its topic is gone.
    func note(of folder: StrayFolder, in opened: OpenedDirectory) -> LossReport? {
        // The name of a folder may have only the beginning of the topic's.
        let name: String? = folder.topicID.map { image.topics[$0]?.name } ?? folder.partition.topic
        guard let name, let directoryID = opened.properties.directoryID else { return nil }
        return LossReport(
            nodeID: nodeID, directoryID: directoryID, topicID: folder.topicID ?? .none,
            partition: TopicPartition(topic: name, partition: folder.partition.partition),
            folderID: folder.number)
    }

    private func readFolders() -> Folders {
        let online = store.onlineDirectories
        // A folder leaves this list when it becomes known, so the order of the two questions matters.
        let unlisted = online.flatMap(\.directory.strays.unlistedLosses)
        let losses = online.flatMap { opened in
            opened.directory.strays.known.filter(\.isLoss).compactMap { folder -> Loss? in
                note(of: folder, in: opened).map { ($0, folder) }
            }
        }
        return Folders(unlisted: unlisted, losses: losses)
    }

    /// This broker's notes without a folder. Those that may be of a failed directory wait for its return.
    private func unheldNotes(_ losses: [Loss]) -> (ended: [LossReport], missing: [LossReport]) {
        let online = store.onlineDirectories
        let (held, ids) = (Set(losses.map { Place(of: $0.report) }), online.map(\.properties.directoryID))
        let unheld = image.lossReports(of: nodeID).filter {
            !held.contains(Place(of: $0)) && (store.areAllDirectoriesOnline || ids.contains($0.directoryID))
        }
        if unheld.isEmpty { return ([], []) }
        let ended = online.map(\.directory.strays.endedLosses)
        func hasEnded(_ note: LossReport) -> Bool {
            ids.firstIndex(of: note.directoryID).map { ended[$0].contains(note.folderID) } ?? false
        }
        return (unheld.filter(hasEnded), unheld.filter { !hasEnded($0) })
    }

    /// Whether the loss would remain without this disk.
    private func isFinal(_ folder: StrayFolder) -> Bool {
        confirmedLosses.contains(folder.path) || folder.summary?.offsets.isEmpty == true
            || !folder.mayBeCopiedAgain(image, nodeID: nodeID)
    }

    /// Whether health no longer awaits the offline broker that has the report.
    private func isLeftBehind(_ note: LossReport) -> Bool {
        if image.brokers[note.nodeID] == nil { return true }
        let partition = image.topics[note.topicID, note.partition.partition]
        return note.topicID != .none && partition?.replicas.contains(note.nodeID) != true
    }

    /// Makes a folder for each partition that has none yet. A directory that fails gets no further one.
    /// - Returns: the notes that may go, because their folder is listed or their topic is deleted.
    private func takeOver(_ notes: [LossReport], beside folders: Folders, goesOn: () -> Bool)
        -> [LossReport]
    {
        if notes.isEmpty { return [] }
        var directories = store.partitionDirectories.map(\.directory).filter { $0.failure == nil }[...]
        let new = folders.unlisted.filter { $0.reason == Self.reason(for: $0.partition) }
        let old = folders.losses.filter { $0.folder.reason == Self.reason(for: $0.report.partition) }
        var begun = Set(new.map(\.partition))
        let listed = Set(old.map(\.report.partition))
        var done: [LossReport] = []
        for note in notes {
            let (partition, topicID): (TopicPartition, TopicID?) = (
                note.partition, note.topicID == .none ? nil : note.topicID
            )
            if listed.contains(partition) || topicID.map({ image.topics[$0] == nil }) == true {
                done.append(note)
                continue
            }
            guard begun.insert(partition).inserted, goesOn() else { continue }
            while directories.first?.recordLoss(Self.reason(for: partition), of: partition, topicID: topicID)
                == false
            {
                directories.removeFirst()
            }
        }
        return done
    }

    /// The report of a recovered quorum keeps its own advice.
    private static func reason(for partition: TopicPartition) -> RemovalReason {
        partition == LogDirectory.quorumRecovery ? .recoveredQuorum : .earlierLoss
    }
}

extension MetadataImage {
    /// The brokers with open reports that are offline, or no longer registered.
    var absentLossReporters: [Int32] { lossReporters.filter { brokers[$0]?.isFenced ?? true } }
}
