package import ClusterMetadata
package import LogStorage
internal import RaftController
internal import RecordFormat

/// Compares the reports of losses on this broker's disks with their notes in the metadata, so that a report
/// outlives its disk (decision 0130). The methods wait for the disk.
///
/// | note | folder | result |
/// | --- | --- | --- |
/// | none | of a loss that no copy makes up for | the note is made |
/// | of this broker | was seen to go, or is no loss any more | the note is removed |
/// | of this broker | is missing, as on an empty or older volume | a new folder takes over |
/// | of a broker that has left | | a new folder takes over, on the heir |
package struct LossRegister: Sendable {
    typealias Change = (report: LossReport, isOpen: Bool)
    private typealias Loss = (report: LossReport, folder: StrayFolder)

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
    package func takeOverMissingReports() { _ = takeOver(unheldNotes(losses).missing) { true } }

    /// - Parameters:
    ///   - takenOver: the notes for which a new folder was seen. That may be discarded before they are
    ///     removed, and must not come back then.
    ///   - goesOn: is called before each new folder; false cancels the rest.
    func changes(takenOver: inout Set<LossReport>, goesOn: () -> Bool) -> [Change] {
        var (ended, orphans) = unheldNotes(losses)
        if isHeir { orphans += image.absentLossReporters.flatMap(image.lossReports).filter(isLeftBehind) }
        takenOver.formIntersection(orphans)
        takenOver.formUnion(takeOver(orphans.filter { !takenOver.contains($0) }, goesOn: goesOn))
        var held: Set<LossReport> = []
        let final = losses.filter { isFinal($0.folder) && held.insert($0.report).inserted }.map(\.report)
        ended += orphans.filter { takenOver.contains($0) && !held.contains($0) }
        // No note may go before the one that replaces it is made.
        let opened: [Change] = final.filter { !image.isOpen($0) }.map { ($0, true) }
        return Array((opened + ended.map { ($0, false) }).prefix(Self.batchCount))
    }

    /// The note that a folder has or would have; nil if its topic is gone.
    func note(of folder: StrayFolder, in opened: OpenedDirectory) -> LossReport? {
        // The name of a folder may have only the beginning of the topic's.
        let name: String? = folder.topicID.map { image.topics[$0]?.name } ?? folder.partition.topic
        guard let name, let directoryID = opened.properties.directoryID else { return nil }
        return LossReport(
            nodeID: nodeID, directoryID: directoryID, topicID: folder.topicID ?? .none,
            partition: TopicPartition(topic: name, partition: folder.partition.partition))
    }

    private var losses: [Loss] {
        store.onlineDirectories.flatMap { opened in
            opened.directory.strays.known.filter(\.isLoss).compactMap { folder -> Loss? in
                note(of: folder, in: opened).map { ($0, folder) }
            }
        }
    }

    /// This broker's notes without a folder. Those that may be of a failed directory wait for its return.
    private func unheldNotes(_ losses: [Loss]) -> (ended: [LossReport], missing: [LossReport]) {
        let online = store.onlineDirectories
        let (held, ids) = (Set(losses.map(\.report)), online.compactMap(\.properties.directoryID))
        let unheld = image.lossReports(of: nodeID).filter {
            !held.contains($0) && (store.areAllDirectoriesOnline || ids.contains($0.directoryID))
        }
        if unheld.isEmpty { return ([], []) }
        let ended = Set(
            online.flatMap { opened in
                opened.directory.strays.endedLosses.compactMap { note(of: $0, in: opened) }
            })
        return (unheld.filter(ended.contains), unheld.filter { !ended.contains($0) })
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
    private func takeOver(_ notes: [LossReport], goesOn: () -> Bool) -> [LossReport] {
        if notes.isEmpty { return [] }
        var directories = store.partitionDirectories.map(\.directory).filter { $0.failure == nil }[...]
        // A folder leaves this list when it becomes known, so the order of the two questions matters.
        let unlisted = store.onlineDirectories.flatMap(\.directory.strays.unlistedLosses)
        var begun = Set(unlisted.filter { $0.reason == Self.reason(for: $0.partition) }.map(\.partition))
        let listed = Set(
            losses.filter { $0.folder.reason == Self.reason(for: $0.report.partition) }.map(
                \.report.partition))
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
