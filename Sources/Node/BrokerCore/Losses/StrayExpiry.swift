internal import Base
internal import ClusterMetadata
internal import LogStorage
internal import RaftController
internal import RecordFormat
internal import Settings

/// Removes the stray folders of deleted topics, and set-aside records that are too old. Waits for the disk.
///
/// That the metadata lack a topic is no proof of its deletion. The proof is a record in the metadata log, or
/// that the topic has left the metadata while this node was following them.
struct StrayExpiry: Sendable {
    struct Facts: Sendable {
        let image: MetadataImage
        let offset: Offset
        let settings: SettingValues
        let deletions: RecordedDeletions
        let nowMilliseconds: Int64
    }

    /// For each set-aside folder, the topics of it that the metadata had at `seenOffset`.
    private var seen: [String: [TopicID]] = [:]
    private var seenOffset = Offset.zero
    /// The folders for which the metadata log was searched in vain.
    private var searched: Set<String> = []

    mutating func removeExpired(of strays: StrayFolders, _ facts: Facts) {
        let (folders, topics) = (strays.known, facts.image.topics)
        let unknown = Set(folders.filter { $0.topicIDs.contains { topics[$0] == nil } }.map(\.path))
        let recorded = unknown.isSubset(of: searched) ? [] : facts.deletions.topicIDs()
        let hasFollowed = facts.offset > seenOffset && !QuorumRecovery.liesBetween(seenOffset, facts.offset)
        let earlier = hasFollowed ? seen : [:]
        (seen, seenOffset, searched) = ([:], facts.offset, unknown)
        var retentions: [TopicID: RetentionLimits] = [:]
        for folder in folders {
            let doubtful = folder.topicIDs.filter(recorded.contains) + (earlier[folder.path] ?? [])
            if doubtful.contains(where: { topics[$0] == nil }) {
                // The loss of a journal concerns other topics too, so its report stays.
                guard folder.isOfJournal else {
                    if (try? strays.remove(folder, because: "its topic was deleted")) == nil { searched = [] }
                    continue
                }
                strays.removeRecords(of: folder, because: "one of their topics was deleted")
            }
            guard folder.reason != nil else { continue }
            // A power failure may have taken the topic ID of a new folder.
            let named = folder.isOfJournal ? nil : topics[folder.partition.topic]
            let own = (folder.topicIDs.isEmpty ? [named] : folder.topicIDs.map { topics[$0] }).compactMap(
                \.self)
            seen[folder.path] = own.map(\.id)
            for topic in own where retentions[topic.id] == nil {
                let values = facts.image.settings(of: topic, broker: facts.settings)
                retentions[topic.id] = values.logConfiguration(of: topic.name).retention
            }
            Self.expire(folder, own.compactMap { retentions[$0.id] }, strays, facts)
        }
    }

    private static func expire(
        _ folder: StrayFolder, _ retentions: [RetentionLimits], _ strays: StrayFolders, _ facts: Facts
    ) {
        if folder.isUnbounded { return }
        let age = facts.nowMilliseconds.subtractingSaturated(folder.timeMilliseconds)
        if age > facts.settings.setAsideMilliseconds {
            // A failure is logged, and the next look tries again.
            try? strays.remove(folder, because: "it is older than dmq.set.aside.ms")
            return
        }
        let stored = folder.summary?.newestTimestamp.rawValue ?? -1
        let isExpired = retentions.contains {
            RetentionLimits(milliseconds: $0.milliseconds).deletes(
                newestMilliseconds: stored < 0 ? folder.timeMilliseconds : stored, laterByteCount: 0,
                now: Timestamp(facts.nowMilliseconds))
        }
        if isExpired { strays.removeRecords(of: folder, because: "they are older than retention.ms") }
    }
}

extension StrayFolder {
    fileprivate var topicIDs: [TopicID] { topicID.map { [$0] } ?? summary?.topicIDs ?? [] }
}
