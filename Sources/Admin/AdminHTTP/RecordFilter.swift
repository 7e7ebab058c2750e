internal import RecordFormat
internal import SchemaFormat

/// Selects records by text in their keys, values and headers, and by time.
struct RecordFilter: Sendable {
    /// Text that the key contains, in UTF-8; nil: any key. So the next one.
    var key: [UInt8]?
    var value: [UInt8]?
    /// The name of a header, and text that its value contains.
    var header: (name: String, text: [UInt8])?
    /// The latest timestamp.
    var lastTimestamp: Int64?

    /// - Parameter header: `NAME`, or `NAME=TEXT`.
    init(key: String? = nil, value: String? = nil, header: String? = nil, lastTimestamp: Int64? = nil) {
        self.key = key.map { Array($0.utf8) }
        self.value = value.map { Array($0.utf8) }
        self.header = header.map { header in
            let parts = header.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            return (String(parts[0]), parts.count > 1 ? Array(parts[1].utf8) : [])
        }
        self.lastTimestamp = lastTimestamp
    }

    /// - Parameter decoded: gives the JSON of a part whose bytes do not contain the text.
    func matches(_ record: Record, decoded: (RecordPart) -> [UInt8]? = { _ in nil }) -> Bool {
        if let lastTimestamp, record.timestamp.rawValue > lastTimestamp { return false }
        guard hasHeader(record) else { return false }
        if let key, !Self.contains(record.key, key), !Self.contains(decoded(.key), key) { return false }
        guard let value else { return true }
        return Self.contains(record.value, value) || Self.contains(decoded(.value), value)
    }

    private func hasHeader(_ record: Record) -> Bool {
        guard let header else { return true }
        return record.headers.contains {
            $0.name == header.name && (header.text.isEmpty || Self.contains($0.value, header.text))
        }
    }

    private static func contains(_ bytes: [UInt8]?, _ wanted: [UInt8]) -> Bool {
        guard let bytes else { return false }
        guard let first = wanted.first else { return true }
        var position = 0
        while position + wanted.count <= bytes.count {
            if bytes[position] == first {
                var length = 1
                while length < wanted.count && bytes[position + length] == wanted[length] { length += 1 }
                if length == wanted.count { return true }
            }
            position += 1
        }
        return false
    }
}
