import KafkaProtocol
import RecordFormat

// Records of share groups (KIP-932) as their fields: members in `__consumer_offsets`, and the state of
// records in `__share_group_state`.

extension InternalTopic {
    /// Nil if the record is not understood.
    /// - Parameter version: of the key.
    static func shareGroupFields(key: [UInt8], value: [UInt8]?, _ version: Int16) -> [DumpField]? {
        switch version {
        case 0: fields(ShareSnapshotKey.self, key, ShareSnapshotValue.self, value)
        case 1: fields(ShareUpdateKey.self, key, ShareUpdateValue.self, value)
        case 10: fields(ShareGroupMemberMetadataKey.self, key, ShareGroupMemberMetadataValue.self, value)
        case 11: fields(ShareGroupMetadataKey.self, key, ShareGroupMetadataValue.self, value)
        case 12:
            fields(
                ShareGroupTargetAssignmentMetadataKey.self, key, ShareGroupTargetAssignmentMetadataValue.self,
                value)
        case 13:
            fields(
                ShareGroupTargetAssignmentMemberKey.self, key, ShareGroupTargetAssignmentMemberValue.self,
                value)
        case 14:
            fields(
                ShareGroupCurrentMemberAssignmentKey.self, key, ShareGroupCurrentMemberAssignmentValue.self,
                value)
        case 15:
            fields(
                ShareGroupStatePartitionMetadataKey.self, key, ShareGroupStatePartitionMetadataValue.self,
                value)
        default: nil
        }
    }

    /// The tagged fields that dmq adds to the state of share partitions.
    static func shareStateFields(_ tags: [UnknownTaggedField]) -> [DumpField] {
        var fields: [DumpField] = []
        if let time = RetryTimeField.read(tags) { fields.append(DumpField("retryTime", Timestamp(time))) }
        if let count = DeadCountField.read(tags) { fields.append(DumpField("deadCount", count)) }
        if let count = ExpiredCountField.read(tags) { fields.append(DumpField("expiredCount", count)) }
        if let numbers: [Int64] = LogLineageField.numbers(in: tags) {
            fields.append(DumpField("logLineage", numbers.map { "\($0)" }.joined(separator: ",")))
        }
        if PartialSnapshotField.isPresent(in: tags) { fields.append(DumpField("partialSnapshot", true)) }
        return fields
    }
}
