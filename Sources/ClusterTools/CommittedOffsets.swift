import Base
import DMQClient
import RecordFormat

/// The offsets of all consumer groups of a cluster, read once.
struct CommittedOffsets {
    private let admin: Admin
    private var offsets: [TopicPartition: [(group: String, position: GroupOffset)]] = [:]

    init(_ client: Client) async throws {
        admin = Admin(client)
        let groups = try await admin.listGroups()
        if let failure = groups.failures.first { throw failure.error }
        for group in groups.found where group.type != "share" {
            for (partition, position) in try await admin.groupOffsets(of: group.id) {
                offsets[partition, default: []].append((group.id, position))
            }
        }
    }

    /// Sets groups back that are beyond the offset at which a partition will be cut. They would skip the
    /// records that get those offsets next.
    func limit(_ partition: TopicPartition, to end: Offset) async throws {
        for (group, position) in offsets[partition] ?? [] where position.offset > end {
            do {
                let limited = GroupOffset(offset: end, metadata: position.metadata)
                try await admin.setGroupOffsets(of: group, [partition: limited])[partition]?.get()
            } catch {
                throw CommandFailure(
                    "group \(group) has read records of \(partition) that are to be cut, and cannot be set "
                        + "back (\(error)); stop its members, and run the command again")
            }
        }
    }
}
