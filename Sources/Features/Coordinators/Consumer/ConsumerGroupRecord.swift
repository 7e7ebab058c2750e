// Records of consumer groups (KIP-848) in `__consumer_offsets`. Key and value each begin with their version,
// big endian. The key's version determines the type of the record. Values have version 0.
//
//   key version   content
//   3             the group epoch
//   4             the subscribed topics with their partition counts
//   5             a member's metadata and subscription
//   6             the epoch of the target assignment
//   7             a member's target assignment
//   8             a member's current assignment
//   16            the topics that a regular expression matches

public import KafkaProtocol
internal import RecordFormat

/// A record of a consumer group. Without a value it is a tombstone.
public enum ConsumerGroupRecord: Equatable, Sendable {
    case group(String, ConsumerGroupMetadataValue?)
    case topics(String, ConsumerGroupPartitionMetadataValue?)
    case member(group: String, member: String, ConsumerGroupMemberMetadataValue?)
    case targetEpoch(String, ConsumerGroupTargetAssignmentMetadataValue?)
    case target(group: String, member: String, ConsumerGroupTargetAssignmentMemberValue?)
    case current(group: String, member: String, ConsumerGroupCurrentMemberAssignmentValue?)
    case pattern(group: String, pattern: String, ConsumerGroupRegularExpressionValue?)

    /// The ID of the group that the record belongs to.
    public var group: String {
        switch self {
        case .group(let group, _), .topics(let group, _), .member(let group, _, _),
            .targetEpoch(let group, _), .target(let group, _, _), .current(let group, _, _),
            .pattern(let group, _, _):
            group
        }
    }

    func encoded() throws(ProtocolError) -> CoordinatorRecordBytes {
        switch self {
        case .group(let group, let value):
            try .init(ConsumerGroupMetadataKey(groupID: group), 3, value)
        case .topics(let group, let value):
            try .init(ConsumerGroupPartitionMetadataKey(groupID: group), 4, value)
        case .member(let group, let member, let value):
            try .init(ConsumerGroupMemberMetadataKey(groupID: group, memberID: member), 5, value)
        case .targetEpoch(let group, let value):
            try .init(ConsumerGroupTargetAssignmentMetadataKey(groupID: group), 6, value)
        case .target(let group, let member, let value):
            try .init(
                ConsumerGroupTargetAssignmentMemberKey(groupID: group, memberID: member), 7, value)
        case .current(let group, let member, let value):
            try .init(
                ConsumerGroupCurrentMemberAssignmentKey(groupID: group, memberID: member), 8, value)
        case .pattern(let group, let pattern, let value):
            try .init(
                ConsumerGroupRegularExpressionKey(groupID: group, regularExpression: pattern), 16, value)
        }
    }

    /// Decodes a record of a consumer group. Returns nil for an unknown key version.
    ///
    /// - Parameter version: the key's version, which determines the type of the record.
    init?(version: Int16, key: RawSpan, value: RawSpan?) throws(ProtocolError) {
        switch version {
        case 3:
            self = .group(
                try ConsumerGroupMetadataKey(decodingVersioned: key).groupID, try decodedValue(value))
        case 4:
            self = .topics(
                try ConsumerGroupPartitionMetadataKey(decodingVersioned: key).groupID,
                try decodedValue(value))
        case 5:
            let key = try ConsumerGroupMemberMetadataKey(decodingVersioned: key)
            self = .member(group: key.groupID, member: key.memberID, try decodedValue(value))
        case 6:
            self = .targetEpoch(
                try ConsumerGroupTargetAssignmentMetadataKey(decodingVersioned: key).groupID,
                try decodedValue(value))
        case 7:
            let key = try ConsumerGroupTargetAssignmentMemberKey(decodingVersioned: key)
            self = .target(group: key.groupID, member: key.memberID, try decodedValue(value))
        case 8:
            let key = try ConsumerGroupCurrentMemberAssignmentKey(decodingVersioned: key)
            self = .current(group: key.groupID, member: key.memberID, try decodedValue(value))
        case 16:
            let key = try ConsumerGroupRegularExpressionKey(decodingVersioned: key)
            self = .pattern(
                group: key.groupID, pattern: key.regularExpression, try decodedValue(value))
        default:
            return nil
        }
    }
}
