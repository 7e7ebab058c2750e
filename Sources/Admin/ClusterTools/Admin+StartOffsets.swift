public import DMQClient
public import RecordFormat

/// One interface to the committed offsets of consumer groups and the start offsets of share groups.
extension Admin {
    /// Where a group continues in the partitions that it has begun to read.
    public func offsets(of group: String, isShareGroup: Bool) async throws -> [TopicPartition: GroupOffset] {
        guard isShareGroup else { return try await groupOffsets(of: group) }
        return try await shareGroupOffsets(of: group).compactMapValues { result in
            try result.get().startOffset.map { GroupOffset(offset: $0) }
        }
    }

    /// Deletes offsets. A share group loses those of the whole topics.
    public func deleteOffsets(
        of group: String, isShareGroup: Bool, _ partitions: [TopicPartition]
    ) async throws -> [TopicPartition: Result<Void, ClientError>] {
        guard isShareGroup else { return try await deleteGroupOffsets(of: group, partitions) }
        var results: [TopicPartition: Result<Void, ClientError>] = [:]
        for (topic, partitions) in NameDictionary(grouping: partitions, by: \.topic) {
            var result = Result<Void, ClientError>.success(())
            do { try await deleteShareGroupOffsets(of: group, topic: topic) } catch {
                result = .failure(error)
            }
            for partition in partitions { results[partition] = result }
        }
        return results
    }

    /// Changes where a group without members continues.
    public func setOffsets(
        of group: String, isShareGroup: Bool, _ offsets: [TopicPartition: GroupOffset]
    ) async throws -> [TopicPartition: Result<Void, ClientError>] {
        guard isShareGroup else { return try await setGroupOffsets(of: group, offsets) }
        return try await setShareGroupOffsets(of: group, offsets.mapValues(\.offset))
    }
}
