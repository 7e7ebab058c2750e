internal import RecordFormat

/// Chooses the log directories of a node's new logs, for all lanes. In whichever order the logs of a topic
/// are created, its leaders, its followers and their sum differ by at most one between directories.
struct DirectoryPlanner {
    /// Includes the ID, because the logs of a deleted topic can outlast the creation of its successor.
    private struct Topic: Hashable {
        let name: String
        let id: TopicID?
    }

    private struct Entry: Equatable {
        let topic: Topic
        let path: String
        var isLeader: Bool
    }

    /// Requests may name partitions that never come.
    private static let preferenceLimit = 100_000

    private var entries: [TopicPartition: Entry] = [:]
    /// The logs of each topic and of the node, by the path of their log directory.
    private var topics: [Topic: [String: RoleCounts]] = [:]
    private var node: [String: RoleCounts] = [:]
    /// The log directories that were requested for logs that do not exist yet (KIP-113).
    private var preferredPaths: [TopicPartition: String] = [:]

    /// - Returns: false if too many logs have a preference.
    mutating func prefer(_ path: String, for partition: TopicPartition) -> Bool {
        guard preferredPaths.count < Self.preferenceLimit || preferredPaths[partition] != nil else {
            return false
        }
        preferredPaths[partition] = path
        return true
    }

    /// Chooses one of `paths`, and counts the log there at once, because other lanes choose meanwhile.
    mutating func place(_ partition: TopicPartition, of id: TopicID?, isLeader: Bool, among paths: [String])
        -> String?
    {
        let topic = Topic(name: partition.topic, id: id)
        let preferred = preferredPaths.removeValue(forKey: partition)
        let chosen =
            paths.first { $0 == preferred }
            ?? paths.min { load(of: $0, topic, isLeader) < load(of: $1, topic, isLeader) }
        replace(partition, by: chosen.map { Entry(topic: topic, path: $0, isLeader: isLeader) })
        return chosen
    }

    private func load(of path: String, _ topic: Topic, _ isLeader: Bool) -> (Int, Int, Int, Int) {
        let (own, all) = (topics[topic]?[path] ?? RoleCounts(), node[path] ?? RoleCounts())
        return (own[isLeader: isLeader], own.sum, all[isLeader: isLeader], all.sum)
    }

    /// Counts a log that was opened in a directory, or has moved there.
    mutating func noteLog(_ partition: TopicPartition, of id: TopicID?, in path: String) {
        let isLeader = entries[partition]?.isLeader ?? false
        replace(
            partition, by: Entry(topic: Topic(name: partition.topic, id: id), path: path, isLeader: isLeader))
    }

    mutating func noteRole(of partition: TopicPartition, isLeader: Bool) {
        var entry = entries[partition]
        entry?.isLeader = isLeader
        replace(partition, by: entry)
    }

    mutating func remove(_ partition: TopicPartition) { replace(partition, by: nil) }

    private mutating func replace(_ partition: TopicPartition, by entry: Entry?) {
        let old = entries[partition]
        if old == entry { return }
        entries[partition] = entry
        if let entry { count(entry, 1) }
        guard let old else { return }
        count(old, -1)
        if topics[old.topic]?.values.allSatisfy({ $0.sum == 0 }) == true { topics[old.topic] = nil }
    }

    private mutating func count(_ entry: Entry, _ change: Int) {
        topics[entry.topic, default: [:]][entry.path, default: RoleCounts()][isLeader: entry.isLeader] +=
            change
        node[entry.path, default: RoleCounts()][isLeader: entry.isLeader] += change
    }
}
