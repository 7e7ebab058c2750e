internal import DMQClient
internal import RecordFormat

extension Client {
    /// Whether all records of a share group are finished, or wait for a later time.
    /// - Parameter countsDelayed: those that wait for a later time must be finished too.
    func isDrained(_ group: String, _ topics: [TopicDescription], countsDelayed: Bool = false) async throws
        -> Bool
    {
        let progress = try await Admin(self).shareGroupOffsets(of: group)
        var unknown: [TopicPartition] = []
        for topic in topics {
            for index in topic.partitions.map(\.partition) {
                let partition = TopicPartition(topic: topic.name, partition: index)
                guard case .success(let offset)? = progress[partition], let lag = offset.lag else {
                    unknown.append(partition)
                    continue
                }
                let due: Int64 = offset.figures.map { $0.waiting - $0.blocked + $0.inFlight } ?? lag
                if (countsDelayed ? lag : due) > 0 { return false }
            }
        }
        // The group is just beginning there, unless this throws because a leader is missing.
        if !unknown.isEmpty { _ = try await offsets(unknown, .latest) }
        return unknown.isEmpty
    }
}
