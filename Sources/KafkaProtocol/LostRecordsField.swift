/// A tagged field of dmq's own in each log directory of a DescribeLogDirs response: the number of committed
/// records that its replicas have recently cut off, in eight bytes. Kafka's clients skip the field.
extension DescribeLogDirsResponse.DescribeLogDirsResult {
    private static let lostRecordsTag: UInt32 = 10_000

    /// 0 without the field.
    public var lostRecordCount: Int64 {
        get { unknownTaggedFields.numbers(tag: Self.lostRecordsTag)?.first ?? 0 }
        set {
            unknownTaggedFields.removeAll { $0.tag == Self.lostRecordsTag }
            if newValue == 0 { return }
            unknownTaggedFields.append(UnknownTaggedField(tag: Self.lostRecordsTag, numbers: [newValue]))
        }
    }
}
