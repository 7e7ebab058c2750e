import Base
import DMQClient
import RecordFormat

/// The offsets of all consumer groups and share groups of a cluster, read once.
struct CommittedOffsets {
    private let admin: Admin
    private var offsets: [TopicPartition: [(group: String, position: GroupOffset)]] = [:]
    private var queues: [TopicPartition: [(group: String, start: Offset)]] = [:]

    init(_ client: Client) async throws {
        admin = Admin(client)
        let groups = try await admin.listGroups()
        try await AbsentCoordinators.refuse(
            admin, topic: AbsentCoordinators.ofGroups, "groups", groups.failures)
        for group in groups.found where group.type != "share" {
            for (partition, position) in try await admin.groupOffsets(of: group.id) {
                offsets[partition, default: []].append((group.id, position))
            }
        }
        for group in groups.found where group.type == "share" {
            for (partition, result) in try await admin.shareGroupOffsets(of: group.id) {
                if let start = try result.get().startOffset {
                    queues[partition, default: []].append((group.id, start))
                }
            }
        }
    }

    /// Sets groups back that have read records which will be cut off. They would skip the records that get
    /// those offsets next.
    func forget(_ cut: Range<Offset>, of partition: TopicPartition) async throws {
        for (group, position) in offsets[partition] ?? [] where position.offset > cut.lowerBound {
            let limited = GroupOffset(offset: cut.lowerBound, metadata: position.metadata)
            try await setBack(group, partition) {
                try await admin.setGroupOffsets(of: group, [partition: limited])
            }
        }
        // A queue may have finished single records beyond its start offset.
        for (group, start) in queues[partition] ?? [] where !cut.isEmpty {
            try await setBack(group, partition) {
                try await admin.setShareGroupOffsets(of: group, [partition: min(start, cut.lowerBound)])
            }
        }
    }

    /// Removes the leader epochs from offsets whose records will be copied anew, with other epochs. Java's
    /// consumer would take that for a truncation, and go back.
    func forgetEpochs(in copied: Range<Offset>, of partition: TopicPartition) async throws {
        for (group, position) in offsets[partition] ?? []
        where position.leaderEpoch != .none && copied.contains(position.offset - 1) {
            let plain = GroupOffset(offset: position.offset, metadata: position.metadata)
            try await setBack(group, partition) {
                try await admin.setGroupOffsets(of: group, [partition: plain])
            }
        }
    }

    private func setBack(
        _ group: String, _ partition: TopicPartition,
        _ change: () async throws -> [TopicPartition: Result<Void, ClientError>]
    ) async throws {
        do {
            try await change()[partition]?.get()
        } catch {
            throw CommandFailure(
                "group \(group) reads records of \(partition) that are to be cut, and cannot be set "
                    + "back (\(error)); stop its members, and run the command again")
        }
    }
}
