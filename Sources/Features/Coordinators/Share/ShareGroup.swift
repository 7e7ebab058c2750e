internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// A share group (KIP-932). Its members share partitions, so an assignment takes effect at once: no member
/// has to give up a partition first.
final class ShareGroup {
    struct Member {
        var metadata = ShareGroupMemberMetadataValue()
        var epoch: Int32 = 0
        var previousEpoch: Int32 = 0
        var assigned = PartitionSet()
        /// When its session ends, in monotonic milliseconds.
        var deadline: Int64 = 0
    }

    /// The group type and protocol type in ListGroups.
    static let type = "share"
    /// The metadata hash of a group whose offsets are all a mirror's. The first member replaces it.
    static let mirroredHash: Int64 = 1

    private(set) var metadata = ShareGroupMetadataValue()
    /// The topics in which the group may have state, with the number of partitions that may be assigned.
    /// Some may be deleted.
    private(set) var storedTopics: [GroupTopic] = []
    var members: NameDictionary<Member> = [:]

    /// The assignment that members get with their next heartbeats, and the group epoch that it is for.
    var target: (epoch: Int32, partitions: NameDictionary<PartitionSet>) = (-1, [:])
    /// The version of the cluster's topics for which the target is known to be current.
    var checkedVersion: Int64?
    /// When the timer for the sessions fires; nil without one.
    var timer: Int64?

    var state: String { members.isEmpty ? "Empty" : "Stable" }

    /// The existing topics of the group, with the number of partitions that may be assigned. That is 0 for a
    /// topic which was created after the group had chosen its name, so that all its partitions count as
    /// added.
    /// - Parameter more: topics that the group chooses now.
    func topics(in environment: any GroupEnvironment, adding more: [GroupTopic] = []) -> [TopicID: Int32] {
        var counts: [TopicID: Int32] = [:]
        for topic in more { counts[topic.id] = topic.partitionCount }
        let subscribed = members.values.flatMap(\.metadata.subscribedTopicNames)
        for name in NameSet(subscribed + storedTopics.map(\.name)) {
            if let topic = environment.topic(named: name) { counts[topic.id] = 0 }
        }
        for topic in storedTopics where counts[topic.id] != nil { counts[topic.id] = topic.partitionCount }
        return counts
    }

    /// The metadata of the next group epoch.
    var bumped: ShareGroupMetadataValue {
        ShareGroupMetadataValue(epoch: metadata.epoch.addingSaturated(1), metadataHash: metadata.metadataHash)
    }

    func apply(_ record: ShareGroupRecord) {
        switch record {
        case .member(let id, let value?): members[id, default: Member()].metadata = value
        case .member(let id, nil): members[id] = nil
        case .group(let value?): metadata = value
        case .current(let id, let value?):
            var member = members[id] ?? Member()
            (member.epoch, member.previousEpoch) = (value.memberEpoch, value.previousMemberEpoch)
            member.assigned = PartitionSet(value.assignedPartitions.map { ($0.topicID, $0.partitions) })
            members[id] = member
        case .topics(let value):
            storedTopics = (value?.initializedTopics ?? []).map {
                GroupTopic(name: $0.topicName, id: $0.topicID, partitionCount: Int32($0.partitions.count))
            }
            checkedVersion = nil
        case .group(nil), .current(_, nil), .noTarget, .noTargetEpoch: break
        }
    }
}
