import Base
internal import ClusterRules
internal import ClusterTools
@_spi(Commands) package import DMQClient
package import RecordFormat

/// The new offsets of one group, together with those that it has now.
package struct OffsetPlan: Sendable {
    package let group: String
    package let isShareGroup: Bool
    package let stored: [TopicPartition: GroupOffset]
    /// Nil removes the offset.
    private var targets: [TopicPartition: GroupOffset?] = [:]

    /// Reads the group's offsets. The plan changes none yet.
    package init(group: String, isShareGroup: Bool, _ admin: Admin) async throws {
        (self.group, self.isShareGroup) = (group, isShareGroup)
        stored = try await admin.offsets(of: group, isShareGroup: isShareGroup)
            .filter { $0.value.offset >= .zero }
    }

    package mutating func move(_ partition: TopicPartition, to offset: GroupOffset?) {
        targets[partition] = .some(offset)
    }

    /// Plans to remove those of these offsets that could be put back: not those of deleted topics.
    package mutating func remove(_ partitions: some Sequence<TopicPartition>, _ admin: Admin) async throws {
        for partition in try await ExistingPartitions(Array(partitions), admin).existing {
            move(partition, to: nil)
        }
    }

    /// The offsets after the change, in order.
    package var positions: [GroupPosition] {
        targets.keys.inOrder().map { GroupPosition(group: group, partition: $0, offset: targets[$0] ?? nil) }
    }

    /// What takes the change back; empty if nothing changes.
    var formerPositions: [GroupPosition] {
        guard targets.contains(where: { stored[$0.key] != $0.value }) else { return [] }
        var partitions = Set(targets.keys)
        if isShareGroup {
            // A share group loses an offset only together with the others of its topic.
            let topics = NameSet(partitions.filter { stored[$0] == nil }.map(\.topic))
            partitions.formUnion(stored.keys.filter { topics.contains($0.topic) })
        }
        return partitions.inOrder().map { GroupPosition(group: group, partition: $0, offset: stored[$0]) }
    }

    private var removals: [TopicPartition] {
        targets.filter { $0.value == nil && stored[$0.key] != nil }.keys.inOrder()
    }

    // MARK: Files

    /// Takes the group's lines of a file, all or none.
    /// - Parameter isExact: keeps offsets that lie outside of their logs, and so needs no leaders.
    /// - Returns: a warning for each offset that was moved into its log.
    package mutating func take(
        _ file: OffsetFile, only choice: PartitionChoice? = nil, isExact: Bool, _ client: Client
    ) async throws -> [String] {
        let entries = (file.entries[group] ?? []).filter { choice?.contains($0.position.partition) ?? true }
        let partitions = entries.map(\.position.partition)
        let unknown = Set(try await ExistingPartitions(partitions, Admin(client)).deleted)
        if let (line, position) = entries.first(where: { unknown.contains($0.position.partition) }) {
            throw file.failure(
                line: line, "\(position.partition) does not exist, or this user may not describe it")
        }
        for entry in entries { move(entry.position.partition, to: entry.position.offset) }
        if isShareGroup {
            let topics = NameSet(removals.map(\.topic))
            let others = stored.keys.filter { topics.contains($0.topic) && !targets.keys.contains($0) }
            if let other = others.inOrder().first {
                throw CommandFailure(
                    "share group \(group) can only lose the offsets of whole topics, and \(file.name) has "
                        + "no line for \(other); nothing was changed")
            }
        }
        return isExact ? [] : try await limitToLogs(client)
    }

    private mutating func limitToLogs(_ client: Client) async throws -> [String] {
        let partitions = targets.filter { $0.value != nil }.keys.inOrder()
        if partitions.isEmpty { return [] }
        var unavailable = Unavailable()
        let starts = unavailable.separateErrors(try await client.availableOffsets(partitions, .earliest))
        let ends = unavailable.separateErrors(try await client.availableOffsets(partitions, .latest))
        if let reason = unavailable.lines.first { throw CommandFailure("\(reason); nothing was changed") }
        var warnings: [String] = []
        for partition in partitions {
            guard let wanted = targets[partition]??.offset,
                let change = OffsetResetTarget.offset(wanted).change(
                    committed: nil, start: starts[partition]?.offset, end: ends[partition]?.offset,
                    lookedUp: nil), change.to != wanted
            else { continue }
            move(partition, to: GroupOffset(offset: change.to))
            let edge = change.to < wanted ? "end" : "start"
            warnings.append("\(partition) has no offset \(wanted); using its \(edge), \(change.to)")
        }
        return warnings
    }

    // MARK: Changing

    /// - Returns: the errors of the partitions that keep their offsets.
    package func apply(_ admin: Admin) async throws -> [TopicPartition: ClientError] {
        var failures = Unavailable()
        let removals = removals
        if !removals.isEmpty {
            _ = failures.separateErrors(
                try await admin.deleteOffsets(of: group, isShareGroup: isShareGroup, removals))
        }
        for commit in commits {
            _ = failures.separateErrors(
                try await admin.setOffsets(of: group, isShareGroup: isShareGroup, commit))
        }
        return failures.errors
    }

    private var commits: [[TopicPartition: GroupOffset]] {
        let offsets = positions.compactMap { position in position.offset.map { (position.partition, $0) } }
        return GroupOffset.commits(of: offsets, group: group)
    }
}
