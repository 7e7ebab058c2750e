internal import RecordFormat

/// Kafka's leaders cut the records of a Fetch response at its size limit, in the middle of a batch.
public enum WholeBatches {
    /// Returns `range` without a last batch that is cut off. Only lengths are read: damaged batches stay in
    /// the range, so that the receiver's validation reports them.
    public static func range(_ range: Range<Int>, in bytes: RawSpan) -> Range<Int> {
        let prefix = RecordBatchHeader.lengthPrefixByteCount
        var end = range.lowerBound
        while range.upperBound - end >= prefix {
            var reader = ByteReader(bytes.extracting((end + prefix - 4)..<(end + prefix)))
            guard let length = try? reader.read(Int32.self), length > 0 else { return range }
            if Int(length) > range.upperBound - end - prefix { break }
            end += prefix + Int(length)
        }
        return range.lowerBound..<end
    }
}
