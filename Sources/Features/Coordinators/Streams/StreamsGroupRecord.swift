// Records of streams groups (KIP-1071) in `__consumer_offsets`. Values have version 0.
//
//   key version   content
//   17            the group epoch, and the topics and settings for which it was raised
//   19            a member's metadata
//   20, 21        the target assignment: its epoch, and the tasks of a member
//   22            a member's current assignment
//   23            the topology

public import KafkaProtocol

/// A record of a streams group, without the group's ID. Without a value it is a tombstone.
public enum StreamsGroupRecord: Equatable, Sendable {
    case group(StreamsGroupMetadataValue?)
    case member(String, StreamsGroupMemberMetadataValue?)
    case targetEpoch(StreamsGroupTargetAssignmentMetadataValue?)
    case target(member: String, StreamsGroupTargetAssignmentMemberValue?)
    case current(member: String, StreamsGroupCurrentMemberAssignmentValue?)
    case topology(StreamsGroupTopologyValue?)

    /// The tombstones of a member. Kafka does not load a log that has them in another order.
    static func removal(of member: String) -> [Self] {
        [.current(member: member, nil), .target(member: member, nil), .member(member, nil)]
    }

    var hasValue: Bool {
        switch self {
        case .group(nil), .member(_, nil), .targetEpoch(nil), .target(_, nil), .current(_, nil),
            .topology(nil):
            false
        default: true
        }
    }

    func encoded(group: String) throws(ProtocolError) -> CoordinatorRecordBytes {
        switch self {
        case .group(let value): try .init(StreamsGroupMetadataKey(groupID: group), 17, value)
        case .member(let id, let value):
            try .init(StreamsGroupMemberMetadataKey(groupID: group, memberID: id), 19, value)
        case .targetEpoch(let value):
            try .init(StreamsGroupTargetAssignmentMetadataKey(groupID: group), 20, value)
        case .target(let id, let value):
            try .init(StreamsGroupTargetAssignmentMemberKey(groupID: group, memberID: id), 21, value)
        case .current(let id, let value):
            try .init(StreamsGroupCurrentMemberAssignmentKey(groupID: group, memberID: id), 22, value)
        case .topology(let value): try .init(StreamsGroupTopologyKey(groupID: group), 23, value)
        }
    }

    /// Returns nil for other key versions.
    static func decode(version: Int16, key: RawSpan, value: RawSpan?) throws(ProtocolError) -> GroupRecord? {
        switch version {
        case 17:
            let key = try StreamsGroupMetadataKey(decodingVersioned: key)
            return .streams(key.groupID, .group(try decodedValue(value)))
        case 19:
            let key = try StreamsGroupMemberMetadataKey(decodingVersioned: key)
            return .streams(key.groupID, .member(key.memberID, try decodedValue(value)))
        case 20:
            let key = try StreamsGroupTargetAssignmentMetadataKey(decodingVersioned: key)
            return .streams(key.groupID, .targetEpoch(try decodedValue(value)))
        case 21:
            let key = try StreamsGroupTargetAssignmentMemberKey(decodingVersioned: key)
            return .streams(key.groupID, .target(member: key.memberID, try decodedValue(value)))
        case 22:
            let key = try StreamsGroupCurrentMemberAssignmentKey(decodingVersioned: key)
            return .streams(key.groupID, .current(member: key.memberID, try decodedValue(value)))
        case 23:
            let key = try StreamsGroupTopologyKey(decodingVersioned: key)
            return .streams(key.groupID, .topology(try decodedValue(value)))
        default: return nil
        }
    }
}
