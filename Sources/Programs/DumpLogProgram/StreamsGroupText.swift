import KafkaProtocol
import RecordFormat

// Records of streams groups (KIP-1071) as their fields.

extension InternalTopic {
    /// Nil if the record is not understood.
    /// - Parameter version: of the key.
    static func streamsGroupFields(key: [UInt8], value: [UInt8]?, _ version: Int16) -> [DumpField]? {
        switch version {
        case 17: fields(StreamsGroupMetadataKey.self, key, StreamsGroupMetadataValue.self, value)
        case 19: fields(StreamsGroupMemberMetadataKey.self, key, StreamsGroupMemberMetadataValue.self, value)
        case 20:
            fields(
                StreamsGroupTargetAssignmentMetadataKey.self, key,
                StreamsGroupTargetAssignmentMetadataValue.self, value)
        case 21:
            fields(
                StreamsGroupTargetAssignmentMemberKey.self, key, StreamsGroupTargetAssignmentMemberValue.self,
                value)
        case 22:
            fields(
                StreamsGroupCurrentMemberAssignmentKey.self, key,
                StreamsGroupCurrentMemberAssignmentValue.self, value)
        case 23: fields(StreamsGroupTopologyKey.self, key, StreamsGroupTopologyValue.self, value)
        default: nil
        }
    }
}
