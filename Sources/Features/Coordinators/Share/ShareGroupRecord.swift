// Records of share groups (KIP-932) in `__consumer_offsets`. Values have version 0.
//
//   key version   content
//   10            a member's metadata and subscription
//   11            the group epoch, and a hash of the subscribed topics
//   12, 13        the target assignment. dmq computes it again after loading, and only deletes these records
//   14            a member's current assignment
//   15            the topics in which the group may have state

public import KafkaProtocol

/// A record of a share group, without the group's ID. Without a value it is a tombstone.
public enum ShareGroupRecord: Equatable, Sendable {
    case member(String, ShareGroupMemberMetadataValue?)
    case group(ShareGroupMetadataValue?)
    case noTargetEpoch
    case noTarget(member: String)
    case current(member: String, ShareGroupCurrentMemberAssignmentValue?)
    case topics(ShareGroupStatePartitionMetadataValue?)

    var hasValue: Bool {
        switch self {
        case .member(_, .some), .group(.some), .current(_, .some), .topics(.some): true
        default: false
        }
    }

    func encoded(group: String) throws(ProtocolError) -> CoordinatorRecordBytes {
        switch self {
        case .member(let id, let value):
            try .init(ShareGroupMemberMetadataKey(groupID: group, memberID: id), 10, value)
        case .group(let value): try .init(ShareGroupMetadataKey(groupID: group), 11, value)
        case .noTargetEpoch:
            .init(
                key: try ShareGroupTargetAssignmentMetadataKey(groupID: group).encodedVersioned(12),
                value: nil)
        case .noTarget(let id):
            .init(
                key: try ShareGroupTargetAssignmentMemberKey(groupID: group, memberID: id).encodedVersioned(
                    13), value: nil)
        case .current(let id, let value):
            try .init(ShareGroupCurrentMemberAssignmentKey(groupID: group, memberID: id), 14, value)
        case .topics(let value): try .init(ShareGroupStatePartitionMetadataKey(groupID: group), 15, value)
        }
    }

    /// Nil for the records that dmq does not read.
    static func decode(version: Int16, key: RawSpan, value: RawSpan?) throws(ProtocolError) -> GroupRecord? {
        switch version {
        case 10:
            let key = try ShareGroupMemberMetadataKey(decodingVersioned: key)
            return .share(key.groupID, .member(key.memberID, try decodedValue(value)))
        case 11:
            let key = try ShareGroupMetadataKey(decodingVersioned: key)
            return .share(key.groupID, .group(try decodedValue(value)))
        case 14:
            let key = try ShareGroupCurrentMemberAssignmentKey(decodingVersioned: key)
            return .share(key.groupID, .current(member: key.memberID, try decodedValue(value)))
        case 15:
            let key = try ShareGroupStatePartitionMetadataKey(decodingVersioned: key)
            return .share(key.groupID, .topics(try decodedValue(value)))
        default: return nil
        }
    }
}
