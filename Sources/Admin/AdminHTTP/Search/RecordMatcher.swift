internal import RecordForm
internal import RecordFormat
internal import SchemaFormat

/// Compares records with a search, and makes previews of those that match.
final class RecordMatcher {
    /// What is kept of a record until its turn in a merge. It is decoded only then, because records whose
    /// turn never comes would use up the decoder's limits.
    enum Candidate {
        case match(RecordJSON.Preview)
        case undecoded(Record)
        /// There was no room for the record, so it has to be fetched again.
        case dropped(Offset)
    }

    let decoder: CallDecoder?
    let filter: RecordFilter
    private let previewByteCount: Int
    /// The room for undecoded records. Each of a thousand partitions may bring a large one.
    private var freeByteCount = 16 << 20

    init(_ call: Call) {
        decoder = CallDecoder(call)
        filter = RecordFilter(
            key: call.textIfGiven("key"), value: call.textIfGiven("value"),
            header: call.textIfGiven("header"), lastTimestamp: call.integerIfGiven("until"), decoder: decoder)
        previewByteCount = Int(call.integer("previewBytes"))
    }

    var isExhausted: Bool { decoder?.isExhausted ?? false }

    /// Decides about a record that the filter has let pass; nil if it does not match.
    func match(_ record: Record) -> RecordJSON.Preview? {
        guard filter.matches(candidate: record) else { return nil }
        let decoded: [DecodedPart] = RecordPart.allCases.compactMap { decoder?.decode($0, of: record) }
        return RecordJSON.Preview(record, decoded: decoded, byteCount: previewByteCount)
    }

    /// The same for an undecoded candidate, whose room becomes free.
    func match(kept record: Record) -> RecordJSON.Preview? {
        freeByteCount += Self.byteCount(of: record)
        return match(record)
    }

    /// Keeps a record that the filter has let pass.
    func candidate(_ record: Record) -> Candidate {
        guard decoder != nil, CallDecoder.namesSchema(record) else {
            return .match(RecordJSON.Preview(record, decoded: [], byteCount: previewByteCount))
        }
        let byteCount = Self.byteCount(of: record)
        guard byteCount <= freeByteCount else { return .dropped(record.offset) }
        freeByteCount -= byteCount
        return .undecoded(record)
    }

    private static func byteCount(of record: Record) -> Int {
        var count: Int = (record.key?.count ?? 0) + (record.value?.count ?? 0)
        for header in record.headers { count += header.value?.count ?? 0 }
        return count
    }
}
