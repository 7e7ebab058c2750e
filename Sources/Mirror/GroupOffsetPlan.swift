internal import Base
internal import ClusterMetadata
public import KafkaProtocol
internal import RecordFormat

/// The committed offsets of a group at the source.
public struct SourceGroup: Sendable {
    struct Position: Equatable {
        var offset: Offset
        var metadata: String?
    }

    public let name: String
    let error: ErrorCode
    /// By topic.
    private(set) var topicErrors: NameDictionary<ErrorCode> = [:]
    private(set) var positions: [(partition: TopicPartition, position: Position)] = []

    /// The groups of a response.
    /// - Parameter single: the group of a request before version 8.
    public static func all(in response: OffsetFetchResponse, single: String?) -> [SourceGroup] {
        if let single {
            var group = SourceGroup(name: single, error: response.errorCode)
            for topic in response.topics {
                for part in topic.partitions {
                    group.add(
                        topic.name, part.partitionIndex, part.committedOffset, part.metadata, part.errorCode)
                }
            }
            return [group]
        }
        return response.groups.map { described in
            var group = SourceGroup(name: described.groupID, error: described.errorCode)
            for topic in described.topics {
                for part in topic.partitions {
                    group.add(
                        topic.name, part.partitionIndex, part.committedOffset, part.metadata, part.errorCode)
                }
            }
            return group
        }
    }

    private mutating func add(
        _ topic: String, _ number: Int32, _ offset: Offset, _ metadata: String?, _ code: ErrorCode
    ) {
        if code != .none { topicErrors[topic] = code }
        guard code == .none, offset >= .zero else { return }
        positions.append(
            (TopicPartition(topic: topic, partition: number), Position(offset: offset, metadata: metadata)))
    }
}

/// Decides which offsets of the source's groups are committed at the target: those that have changed, and
/// never beyond the committed end of the copy.
public struct GroupOffsetPlan: Sendable {
    private struct Copied {
        let topicID: TopicID
        let position: SourceGroup.Position
        let time: Duration?
    }

    /// The result of comparing the source's groups with what was copied.
    public struct Round: Sendable {
        public var commits: [MirrorProgressRequest.Group] = []
        /// The groups with offsets in the mirror's topics.
        public var groupCount = 0
        /// Whether the result depends on the reports, which must then be newer than the groups.
        public var needsReports = false
        /// The groups whose offsets have changed in topics that are being promoted.
        public var moving: [String] = []
        /// An error of the source about a group, or about an offset in one of the topics.
        public var problem: String?
    }

    private var copied: NameDictionary<[TopicPartition: Copied]> = [:]

    /// Offsets that do not change are sent again, because the group may be deleted or reset at the target.
    /// During a promotion each round sends all.
    private static let renewalTime = Duration.seconds(30)

    public init() {}

    /// What has to be committed now.
    public func round(_ groups: [SourceGroup], _ view: MirrorView, _ reports: MirrorReports, now: Duration)
        -> Round
    {
        var round = Round()
        let topics = NameDictionary(
            uniqueKeysWithValues: view.topics.filter(\.stage.follows).map { ($0.name, $0) })
        for group in groups {
            let errors = group.topicErrors.filter { name, code in
                code == .unstableOffsetCommit ? topics[name]?.stage == .draining : topics[name] != nil
            }
            let error = errors.first?.value ?? group.error
            if error != .none, error != .groupIDNotFound {
                round.problem = "the source does not tell the offsets of group \(group.name) (\(error.name))"
            }
            let known = copied[group.name] ?? [:]
            var commits: [MirrorProgressRequest.Commit] = []
            if group.positions.contains(where: { topics[$0.partition.topic] != nil }) {
                round.groupCount += 1
            }
            for (partition, position) in group.positions {
                guard let topic = topics[partition.topic],
                    topic.state.stopReason(of: partition.partition) == nil
                else { continue }
                let before = known[partition].flatMap { $0.topicID == topic.image.id ? $0 : nil }
                let isDraining = topic.stage == .draining
                if before?.position == position, !isDraining, let time = before?.time,
                    now - time < Self.renewalTime
                {
                    continue
                }
                round.needsReports = true
                // In a source that may have diverged, the offset may stand for other records.
                guard let report = reports[topic, partition.partition],
                    report.state == MirrorPartitionState.copying.rawValue
                else { continue }
                let offset = min(position.offset, report.highWatermark)
                let hasMoved = offset != before?.position.offset
                if hasMoved, isDraining, round.moving.last != group.name { round.moving.append(group.name) }
                commits.append(
                    .init(
                        topic: topic.name, topicID: topic.image.id, partitionIndex: partition.partition,
                        offset: offset, metadata: position.metadata, mayRewind: hasMoved && before != nil))
            }
            if !commits.isEmpty { round.commits.append(.init(groupID: group.name, commits: commits)) }
        }
        return round
    }

    /// The coordinator has accepted the commits of a group.
    /// - Parameter now: nil if it has kept a greater offset, so that the next round asks again.
    public mutating func noteCommitted(_ group: MirrorProgressRequest.Group, now: Duration?) {
        for commit in group.commits {
            let partition = TopicPartition(topic: commit.topic, partition: commit.partitionIndex)
            copied[group.groupID, default: [:]][partition] = Copied(
                topicID: commit.topicID, position: .init(offset: commit.offset, metadata: commit.metadata),
                time: now)
        }
    }

    /// Forgets the groups that the source has deleted.
    public mutating func keep(_ groups: [SourceGroup]) {
        let names = NameSet(groups.map(\.name))
        copied = copied.filter { names.contains($0.key) }
    }
}

extension MirrorProgressRequest.Commit {
    /// Offsets of a group without members expire, so they are committed again after this time.
    private static let freshMilliseconds: Int64 = 3_600_000

    /// Whether the group has this offset here already, and will keep it.
    public func isStored(as present: OffsetFetchResponse.OffsetFetchResponsePartitions, now: Int64) -> Bool {
        offset == present.committedOffset && metadata ?? "" == present.metadata ?? ""
            && now - Self.freshMilliseconds < CommitTime.read(present.unknownTaggedFields) ?? 0
    }

    /// Whether the coordinator replaces an offset that the group has here. A greater one stays if a consumer
    /// has committed it since the topic began to follow, and the group stands still at the source: it may
    /// have moved to this cluster. Unlike the mirror, consumers commit leader epochs.
    public func replaces(_ present: OffsetFetchResponse.OffsetFetchResponsePartitions, followingSince: Int64)
        -> Bool
    {
        if offset >= present.committedOffset || mayRewind || present.committedLeaderEpoch == .none {
            return true
        }
        return (CommitTime.read(present.unknownTaggedFields) ?? 0) < followingSince
    }
}
