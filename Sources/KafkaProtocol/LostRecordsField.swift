extension DescribeLogDirsResponse.DescribeLogDirsResult {
    /// The value of `LostRecordsField`, which is left out when it is 0.
    public var lostRecordCount: Int64 {
        get { LostRecordsField.read(unknownTaggedFields) ?? 0 }
        set {
            unknownTaggedFields.removeAll { $0.tag == LostRecordsField.tag }
            if newValue != 0 { unknownTaggedFields.append(LostRecordsField.make(newValue)) }
        }
    }
}
