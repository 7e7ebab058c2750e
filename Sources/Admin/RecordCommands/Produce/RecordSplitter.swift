internal import CommandSupport
import SystemIO

/// Splits an input into records.
struct RecordSplitter {
    private let delimiter: [UInt8]
    /// Windows ends lines with a carriage return and a line feed.
    private let dropsCarriageReturns: Bool
    private var hasEnds = false
    private var bytes: [UInt8] = []
    private var start = 0
    private var searched = 0

    init(delimiter: [UInt8], dropsCarriageReturns: Bool = false) {
        self.delimiter = delimiter
        self.dropsCarriageReturns = dropsCarriageReturns
    }

    mutating func append(_ more: RawSpan) {
        bytes.removeFirst(start)
        searched -= start
        start = 0
        bytes.append(copying: more)
    }

    /// The bytes behind the last record that `next` has returned.
    var unfinishedByteCount: Int { bytes.count - start }

    /// The next record that has an end.
    mutating func next() -> [UInt8]? {
        guard let last = delimiter.last else { return nil }
        var place = max(searched, start + delimiter.count - 1)
        while place < bytes.count, let found = bytes[place...].firstIndex(of: last) {
            place = found
            if delimiter.count == 1 || endsDelimiter(place) {
                let record = withoutCarriageReturn(bytes[start..<(place + 1 - delimiter.count)])
                start = place + 1
                searched = start
                hasEnds = true
                return record
            }
            place += 1
        }
        searched = bytes.count
        return nil
    }

    /// All complete lines of JSON.
    mutating func jsonLines(isAtEnd: Bool) -> [[UInt8]] {
        var lines: [[UInt8]] = []
        while let line = next() ?? (isAtEnd ? rest() : nil) { lines += LineImport.lines(ofJSON: line) }
        return lines
    }

    private func endsDelimiter(_ place: Int) -> Bool {
        bytes[(place + 1 - delimiter.count)...place].elementsEqual(delimiter)
    }

    private func withoutCarriageReturn(_ record: ArraySlice<UInt8>) -> [UInt8] {
        Array(dropsCarriageReturns && record.last == 0x0D ? record.dropLast() : record)
    }

    /// Whether the input so far has no line feed, and a carriage return before its last byte: before Unix,
    /// Macs ended lines so.
    var hasOnlyCarriageReturns: Bool {
        dropsCarriageReturns && !hasEnds && bytes[start...].dropLast().contains(0x0D)
    }

    /// The text behind the last delimiter, nil if there is none. The next input begins anew.
    mutating func rest() -> [UInt8]? {
        defer {
            bytes = []
            start = 0
            searched = 0
            hasEnds = false
        }
        return start < bytes.count ? withoutCarriageReturn(bytes[start...]) : nil
    }
}
