internal import RecordFormat
internal import SchemaFormat

/// Selects records by text in their keys, values and headers, and by time. It does so in two steps, of which
/// the first needs no copy of the record.
final class RecordFilter {
    private let key: PartFilter?
    private let value: PartFilter?
    private let headerName: ByteSearch?
    private let headerText: SearchText?
    private let lastTimestamp: Int64

    /// - Parameter header: `NAME`, or `NAME=TEXT`.
    init(
        key: String? = nil, value: String? = nil, header: String? = nil, lastTimestamp: Int64? = nil,
        decoder: CallDecoder? = nil
    ) {
        self.key = key.map { PartFilter(.key, contains: $0, decoder: decoder) }
        self.value = value.map { PartFilter(.value, contains: $0, decoder: decoder) }
        let parts = header?.utf8.split(
            separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
        headerName = parts?.first.map { ByteSearch($0) }
        headerText = parts?.dropFirst().first.flatMap { $0.isEmpty ? nil : SearchText($0) }
        self.lastTimestamp = lastTimestamp ?? .max
    }

    /// False if the record is known not to match without decoding it.
    func mayMatch(_ record: borrowing RecordView) -> Bool {
        guard record.timestamp.rawValue <= lastTimestamp, hasHeader(record) else { return false }
        if let key, !key.mayMatch(record) { return false }
        if let value, !value.mayMatch(record) { return false }
        return true
    }

    /// Decides about a record that has passed `mayMatch`.
    func matches(candidate: Record) -> Bool {
        key?.matches(candidate) != false && value?.matches(candidate) != false
    }

    private func hasHeader(_ record: borrowing RecordView) -> Bool {
        guard let headerName else { return true }
        var headers = record.headers
        while let header = headers.next() {
            guard headerName.equals(header.key) else { continue }
            guard let headerText else { return true }
            guard let value = header.value else { continue }
            if headerText.isIn(value) || headerText.isIn(binary: value) { return true }
        }
        return false
    }
}
