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
    private let filter: RecordFilter
    private let previewByteCount: Int
    /// The room for undecoded records. Each of a thousand partitions may bring a large one.
    private var freeByteCount = 16 << 20

    init(_ call: Call) {
        decoder = CallDecoder(call)
        filter = RecordFilter(
            key: call.textIfGiven("key"), value: call.textIfGiven("value"),
            header: call.textIfGiven("header"), lastTimestamp: call.integerIfGiven("until"))
        previewByteCount = Int(call.integer("previewBytes"))
    }

    var isExhausted: Bool { decoder?.isExhausted ?? false }

    /// Nil if the record does not match.
    func match(_ record: Record) -> RecordJSON.Preview? {
        var compared: [DecodedPart] = []
        let isMatch = filter.matches(record) { part in
            guard let decoded = decoder?.decode(part, of: record) else { return nil }
            compared.append(decoded)
            return decoded.text
        }
        guard isMatch else { return nil }
        let decoded: [DecodedPart] = RecordPart.allCases.compactMap { part in
            compared.first { $0.part == part } ?? decoder?.decode(part, of: record)
        }
        return RecordJSON.Preview(record, decoded: decoded, byteCount: previewByteCount)
    }

    /// Nil if the record is known not to match.
    func candidate(_ record: Record) -> Candidate? {
        guard decoder != nil, CallDecoder.namesSchema(record) else { return match(record).map { .match($0) } }
        let contents: [[UInt8]?] = [record.key, record.value] + record.headers.map(\.value)
        for content in contents { freeByteCount -= content?.count ?? 0 }
        return freeByteCount >= 0 ? .undecoded(record) : .dropped(record.offset)
    }
}
