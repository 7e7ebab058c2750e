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

    private(set) var metadata = ShareGroupMetadataValue()
    /// The topics in which the group may have state.
    private(set) var topics: Set<TopicID> = []
    var members: NameDictionary<Member> = [:]

    /// The assignment that members get with their next heartbeats, and the group epoch that it is for.
    var target: (epoch: Int32, partitions: NameDictionary<PartitionSet>) = (-1, [:])
    /// The version of the cluster's topics for which the target is known to be current.
    var checkedVersion: Int64?
    /// When the timer for the sessions fires; nil without one.
    var timer: Int64?

    var state: String { members.isEmpty ? "Empty" : "Stable" }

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
        case .topics(let value): topics = Set(value?.initializedTopics.map(\.topicID) ?? [])
        case .group(nil), .current(_, nil), .noTarget, .noTargetEpoch: break
        }
    }
}
