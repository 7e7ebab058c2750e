public import RecordFormat

/// What a replica has, and what it would free by removing the records before some offset. The field has the
/// start and end offsets of the log, `freedEndOffset` and `freedByteCount`.
public struct RemovalPreview: Sendable, Equatable {
    /// In both tiers.
    public let offsets: Range<Offset>
    /// The end of the last local segment that would be deleted; the start of the log if there is none.
    public let freedEndOffset: Offset
    /// The size of those segments.
    public let freedByteCount: Int64

    public init(offsets: Range<Offset>, freedEndOffset: Offset, freedByteCount: Int64) {
        (self.offsets, self.freedEndOffset, self.freedByteCount) = (offsets, freedEndOffset, freedByteCount)
    }

    /// Nil if the field is missing or malformed, as from Kafka.
    public init?(_ fields: [UnknownTaggedField]) {
        guard let numbers = RemovalPreviewField.numbers(in: fields), numbers.count >= 4,
            numbers.allSatisfy({ $0 >= 0 }), numbers[0] <= numbers[1]
        else { return nil }
        self.init(
            offsets: Offset(numbers[0])..<Offset(numbers[1]), freedEndOffset: Offset(numbers[2]),
            freedByteCount: numbers[3])
    }

    public var field: UnknownTaggedField {
        let places = [offsets.lowerBound, offsets.upperBound, freedEndOffset]
        return RemovalPreviewField.make(numbers: places.map(\.rawValue) + [freedByteCount])
    }
}
