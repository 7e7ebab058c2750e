extension DescribeLogDirsResponse.DescribeLogDirsResult {
    /// The value of `LostRecordsField`, which is left out when it is 0.
    public var lostRecordCount: Int64 {
        get { LostRecordsField.read(unknownTaggedFields) ?? 0 }
        set {
            unknownTaggedFields.removeAll { $0.tag == LostRecordsField.tag }
            if newValue != 0 { unknownTaggedFields.append(LostRecordsField.make(newValue)) }
        }
    }

    /// The value of `StrayBytesField`, which is left out if the directory has no stray folder.
    public var strayByteCount: Int64? {
        get { StrayBytesField.read(unknownTaggedFields) }
        set {
            unknownTaggedFields.removeAll { $0.tag == StrayBytesField.tag }
            if let newValue { unknownTaggedFields.append(StrayBytesField.make(newValue)) }
        }
    }

    /// The value of `DirectoryTroubleField`, which is left out while the directory is well.
    public var troubleCode: Int8? {
        get { DirectoryTroubleField.read(unknownTaggedFields).flatMap { Int8(exactly: $0) } }
        set {
            unknownTaggedFields.removeAll { $0.tag == DirectoryTroubleField.tag }
            if let newValue { unknownTaggedFields.append(DirectoryTroubleField.make(Int64(newValue))) }
        }
    }
}
