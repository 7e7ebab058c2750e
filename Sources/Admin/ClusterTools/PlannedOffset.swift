public import ClusterRules
public import DMQClient
public import RecordFormat

/// The offset that a reset would commit for one partition.
public struct PlannedOffset: Sendable {
    public let partition: TopicPartition
    /// The committed offset; nil if the group has none.
    public let from: Offset?
    public let to: Offset
    /// Whether no record follows the new offset.
    public let isAtEnd: Bool
}

extension Client {
    /// Looks up where a reset would move a group, without changing anything.
    /// - Parameter unavailable: gets the partitions that are left out because their leaders did not answer.
    public func planReset(
        of partitions: [TopicPartition], to target: OffsetResetTarget,
        from stored: [TopicPartition: GroupOffset], _ unavailable: inout Unavailable
    ) async throws -> [PlannedOffset] {
        async let nexts = availableOffsets(partitions, .latest)
        let first = unavailable.separateErrors(try await availableOffsets(partitions, .earliest))
        let next = unavailable.separateErrors(try await nexts)
        var timed: [TopicPartition: FoundOffset] = [:]
        if let time = target.lookupTimestamp {
            timed = unavailable.separateErrors(try await availableOffsets(Array(next.keys), .timestamp(time)))
        }
        return partitions.compactMap { partition in
            let end = next[partition]?.offset
            return target.change(
                committed: stored[partition]?.offset, start: first[partition]?.offset, end: end,
                lookedUp: timed[partition]?.offset
            ).map { PlannedOffset(partition: partition, from: $0.from, to: $0.to, isAtEnd: $0.to == end) }
        }
    }
}
