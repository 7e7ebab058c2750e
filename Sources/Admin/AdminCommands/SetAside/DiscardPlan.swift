import Base
internal import ClusterTools
internal import CommandSupport
import DMQClient
internal import KafkaProtocol
import RecordFormat

/// Which folders `dmq set-aside discard` removes. The runbook has it follow a `restore`, so it must not
/// remove the last copy of a record that `restore` has left out, or would leave out without options.
///
/// Losses go if no restore of their topic was tried, because that is how an operator gives them up.
struct DiscardPlan {
    /// What the command line asks for.
    enum Scope { case usual, byID, all }

    /// Folders of one partition, which `restore` reads together.
    struct Group {
        let folders: [SetAsideFolder]
        /// Nil if the records could not be compared with the partition.
        fileprivate var counts: SetAsideRestore.Counts?
        /// How many records the partition lacks and no finished restore has copied; nil if unknown.
        fileprivate(set) var unrestoredCount: Int?

        var partition: TopicPartition { folders[0].partition }
        var byteCount: Int64 { folders.reduce(0) { $0.addingSaturated($1.entry.sizeBytes) } }
        /// The records that the partition lacks, without aborted ones.
        var lastCopyCount: Int? { counts.map { $0.written + $0.undecided } }

        /// The command that saves the records; nil if there is nothing to save.
        var restoreCommand: String? {
            if unrestoredCount == 0 || folders.contains(where: \.isUnreadable) { return nil }
            let topic = partition.topic
            var words = ["dmq set-aside restore \(topic):\(partition.partition) --to \(topic)-restored"]
            if !folders.allSatisfy(\.entry.isLoss) { words += folders.map { "--id \($0.entry.name)" } }
            if let counts, counts.undecided > 0 { words.append("--undecided") }
            return words.joined(separator: " ")
        }

        /// Half a sentence; nil if the folders may go.
        fileprivate func reasonToKeep(isRestoreTried: Bool) -> String? {
            if unrestoredCount == 0 { return nil }
            if let counts, counts.undecided > 0 {
                return "restore writes \(counted(counts.undecided, "record")) only with --undecided"
            }
            guard isRestoreTried else { return nil }
            let records = unrestoredCount.map { counted($0, "record") } ?? "all their records"
            return "restore has not finished with \(records); run it again"
        }
    }

    private(set) var chosen: [Group] = []
    /// The reasons are half a sentence each.
    private(set) var spared: [(group: Group, reason: String)] = []

    /// Larger folders are not read: they may have to go because the disk is full.
    private static let comparedByteCount: Int64 = 256 << 20

    /// - Parameter limit: for each fetch.
    init(_ folders: [SetAsideFolder], _ scope: Scope, _ client: Client, limit: Duration) async {
        let tried = NameSet(
            folders.filter { $0.stage == .restoring || $0.stage == .restored }.map(\.entry.topic))
        let byPartition = Dictionary(grouping: folders, by: \.partition)
        for partition in byPartition.keys.inOrder() {
            let own = byPartition[partition] ?? []
            let offered = own.filter { scope != .usual || $0.entry.isLoss }
            if !offered.isEmpty {
                let group = await Self.examine(offered, client, limit)
                let isUnfinished = offered.contains { $0.stage == .restoring }
                let isChecked = scope == .usual || scope == .byID && isUnfinished
                if isChecked, let reason = group.reasonToKeep(isRestoreTried: tried.contains(partition.topic))
                {
                    spared.append((group, reason))
                } else {
                    chosen.append(group)
                }
            }
            for folder in own where scope == .usual && !folder.entry.isLoss {
                let group = await Self.examine([folder], client, limit)
                if group.unrestoredCount == 0 {
                    chosen.append(group)
                } else {
                    let records = group.lastCopyCount.map { counted($0, "record") } ?? "its records"
                    spared.append((group, "restore writes \(records) only with --all"))
                }
            }
        }
    }

    private static func examine(_ folders: [SetAsideFolder], _ client: Client, _ limit: Duration) async
        -> Group
    {
        var group = await compare(folders, client, limit)
        let saved = folders.filter { $0.stage == .restored || $0.entry.sizeBytes == 0 }
        if saved.count == folders.count || group.lastCopyCount == 0 {
            group.unrestoredCount = 0
        } else if let count = group.lastCopyCount {
            // A replica that returns after the restore often brings only the same records.
            let known = await compare(saved, client, limit)
            if let savedCount = known.lastCopyCount, savedCount <= count {
                group.unrestoredCount = count - savedCount
            }
        }
        return group
    }

    private static func compare(_ folders: [SetAsideFolder], _ client: Client, _ limit: Duration) async
        -> Group
    {
        var group = Group(folders: folders, counts: nil, unrestoredCount: nil)
        if group.byteCount == 0 {
            group.counts = SetAsideRestore.Counts()
        } else if group.byteCount <= comparedByteCount, !folders.contains(where: \.isUnreadable) {
            // Discarding needs neither the permission to read nor a leader.
            group.counts = try? await SetAsideRestore(folders, client, limit: limit).run(to: nil)
        }
        return group
    }
}

extension SetAsideFolder {
    /// The file of a journal has records that only `dmq-dump-log` reads.
    fileprivate var isUnreadable: Bool { entry.topic == "dmq-journal" }
}
