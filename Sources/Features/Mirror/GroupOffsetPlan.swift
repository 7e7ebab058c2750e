internal import Base
internal import ClusterMetadata
public import KafkaProtocol
internal import RecordFormat

/// The committed offsets of a consumer group at the source, or the start offsets of a share group.
public struct SourceGroup: Sendable {
    struct Position: Equatable {
        var offset: Offset
        var metadata: String?
    }

    struct Entry: Equatable {
        let partition: TopicPartition
        let position: Position
    }

    public let name: String
    let error: ErrorCode
    /// By topic.
    private(set) var topicErrors: NameDictionary<ErrorCode> = [:]
    private(set) var positions: [Entry] = []
    /// The topics of a share group, also those in which it has not begun; nil for a consumer group.
    public private(set) var sharedTopics: [String]?
    /// See `QueueFigures.finishedAhead`.
    public private(set) var finishedAhead: Int64 = 0
    /// The source lists it as a streams group.
    public var isStreamsGroup = false

    /// The topics with which the group's settings follow; nil if they do not follow. A queue would lose its
    /// rules without them, and a streams group its standbys.
    public var settingTopics: [String]? {
        isStreamsGroup ? Array(NameSet(positions.map(\.partition.topic))) : sharedTopics
    }

    /// The share groups of a response.
    public static func all(in response: DescribeShareGroupOffsetsResponse) -> [SourceGroup] {
        response.groups.map { described in
            var group = SourceGroup(name: described.groupID, error: described.errorCode)
            group.sharedTopics = described.topics.map(\.topicName)
            for topic in described.topics {
                for part in topic.partitions {
                    group.add(topic.topicName, part.partitionIndex, part.startOffset, nil, part.errorCode)
                    group.finishedAhead &+= QueueFigures(part.unknownTaggedFields)?.finishedAhead ?? 0
                }
            }
            return group
        }
    }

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
            Entry(
                partition: TopicPartition(topic: topic, partition: number),
                position: Position(offset: offset, metadata: metadata)))
    }

    /// An error about the group, or about an offset in one of the mirror's topics.
    fileprivate func problem(_ view: MirrorView) -> String? {
        let found = topicErrors.first { name, code in
            code == .unstableOffsetCommit ? view[name]?.stage == .draining : view[name]?.stage.follows == true
        }
        let code = found?.value ?? error
        if code == .none || code == .groupIDNotFound { return nil }
        return "the source does not tell the offsets of group \(name) (\(code.name))"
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

    /// A group that needs no closer look until it changes, the mirror changes, or a renewal is due.
    private struct IdleGroup {
        let positions: [SourceGroup.Entry]
        let revision: Int64
        var until: Duration
        var isMirrored = false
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
    private var idle: NameDictionary<IdleGroup> = [:]

    /// Offsets that do not change are sent again, because the group may be deleted or reset at the target.
    /// During a promotion each round sends all.
    private static let renewalTime = Duration.seconds(30)

    public init() {}

    /// What has to be committed now.
    public mutating func round(
        _ groups: [SourceGroup], _ view: MirrorView, _ reports: MirrorReports, now: Duration
    )
        -> Round
    {
        var round = Round()
        for group in groups {
            if let problem = group.problem(view) { round.problem = problem }
            if let idle = idle[group.name], idle.revision == view.mirror.revision, now < idle.until,
                idle.positions == group.positions
            {
                round.groupCount += idle.isMirrored ? 1 : 0
            } else {
                idle[group.name] = compare(group, view, reports, now: now, &round)
            }
        }
        return round
    }

    /// - Returns: nil unless all offsets of the group are copied.
    private func compare(
        _ group: SourceGroup, _ view: MirrorView, _ reports: MirrorReports, now: Duration,
        _ round: inout Round
    ) -> IdleGroup? {
        let known = copied[group.name] ?? [:]
        var commits: [MirrorProgressRequest.Commit] = []
        var idle = IdleGroup(
            positions: group.positions, revision: view.mirror.revision, until: now + Self.renewalTime)
        for entry in group.positions {
            let (partition, position) = (entry.partition, entry.position)
            guard let topic = view[partition.topic], topic.stage.follows else { continue }
            idle.isMirrored = true
            if topic.state.stopReason(of: partition.partition) != nil { continue }
            let before = known[partition].flatMap { $0.topicID == topic.image.id ? $0 : nil }
            let isDraining = topic.stage == .draining
            var dueTime = now
            if before?.position == position, !isDraining, let time = before?.time {
                dueTime = time + Self.renewalTime
            }
            idle.until = min(idle.until, dueTime)
            if dueTime > now { continue }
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
        if idle.isMirrored { round.groupCount += 1 }
        if !commits.isEmpty {
            round.commits.append(
                .init(groupID: group.name, commits: commits, isShared: group.sharedTopics != nil))
        }
        return idle.until > now ? idle : nil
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
        idle = idle.filter { names.contains($0.key) }
    }
}

extension MirrorProgressRequest.Commit {
    /// Offsets of a group without members expire, so they are committed again after this time.
    private static let freshMilliseconds: Int64 = 3_600_000

    /// Whether the group has this offset here already, and will keep it. A commit from before a reversal does
    /// not count, because its leader epoch may be gone with the records that were copied anew.
    public func isStored(
        as present: OffsetFetchResponse.OffsetFetchResponsePartitions, followingSince: Int64, now: Int64
    ) -> Bool {
        let time = CommitTime.read(present.unknownTaggedFields) ?? 0
        return offset == present.committedOffset && metadata ?? "" == present.metadata ?? ""
            && now - Self.freshMilliseconds < time
            && (time >= followingSince || present.committedLeaderEpoch == .none)
    }

    /// Whether the coordinator replaces an offset that the group has here. A greater one stays if a consumer
    /// has committed it since the topic began to follow, and the group stands still at the source: it may
    /// have moved to this cluster.
    public func replaces(_ present: OffsetFetchResponse.OffsetFetchResponsePartitions, followingSince: Int64)
        -> Bool
    {
        let fields = present.unknownTaggedFields
        return offset >= present.committedOffset || mayRewind || MirroredCommitField.isPresent(in: fields)
            || (CommitTime.read(fields) ?? 0) < followingSince
    }
}
