internal import CommandSupport
internal import RecordForm
internal import RecordFormat
import SystemIO

/// Looks ahead in the input of `dmq produce --from-json`, so that a missing partition or schema, or an old
/// timestamp, is known before records are written. It parses only the lines that may have a new one.
final class ImportSurvey {
    private let lineImport: LineImport
    private var seenHashes: Set<UInt64> = []
    private(set) var needs = PartitionNeeds()
    /// The oldest record so far, to within `timeStep`.
    private(set) var oldest: (time: Timestamp, place: InputPlace)?

    /// Decoded values may have fields of these names too.
    private static let hashLimit = 100_000
    private static let nameEnds = [
        "partition", "partitionCount", "keySchema", "valueSchema", "topicSettings",
    ].map(
        end(ofName:))
    private static let timeEnd = end(ofName: "timestamp")
    /// In milliseconds. A file that begins with its newest record is not parsed twice because of that.
    private static let timeStep: Int64 = 60_000

    /// The last eight bytes before the value of a field.
    private static func end(ofName name: String) -> UInt64 {
        (name + "\":").utf8.reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
    }

    init(_ lineImport: LineImport) { self.lineImport = lineImport }

    /// Reads a regular file, up to a line that is too long.
    func look(at input: SequentialInput, from start: InputPlace, lineByteCount: Int) async throws {
        let chunk = IOBuffer(byteCount: 1 << 20)
        var splitter = RecordSplitter(delimiter: [0x0A], dropsCarriageReturns: true)
        var text = InputText(isRaw: false, isText: true)
        var place = start
        while splitter.unfinishedByteCount <= lineByteCount {
            let count = try input.read(into: chunk, 0..<chunk.byteCount)
            if count == 0 {
                text.finish { splitter.append($0) }
            } else {
                text.decodeBytes(chunk.bytes(0..<count)) { splitter.append($0) }
            }
            let lines = splitter.jsonLines(isAtEnd: count == 0)
            try await look(at: lines, from: place)
            place.line += lines.count
            if count == 0 { return }
        }
    }

    /// - Throws: `BadLine` for a schema. Lines that are no records are left to the import.
    func look(at lines: [[UInt8]], from start: InputPlace) async throws {
        for (index, line) in lines.enumerated() where hasNews(line) {
            var place = start
            place.line += index
            for record in (try? LineImport.records(in: line)) ?? [] {
                needs.add(record, at: place)
                if let time = record.timestamp, time.rawValue >= 0, time < oldest?.time ?? Timestamp(.max) {
                    oldest = (time, place)
                }
                do {
                    try await lineImport.check(record, at: place)
                } catch {
                    throw BadLine(place: place, reason: "\(error)")
                }
            }
        }
    }

    /// Whether one of the fields has a text that it had in no line before, or a timestamp is older.
    private func hasNews(_ line: [UInt8]) -> Bool {
        var (recent, isNew) = (UInt64(0), false)
        var bytes = line.makeIterator()
        while let byte = bytes.next() {
            recent = recent << 8 | UInt64(byte)
            guard byte == UInt8(ascii: ":") else { continue }
            if recent == Self.timeEnd, isOlder(bytes) { isNew = true }
            guard Self.nameEnds.contains(recent) else { continue }
            var (hash, isObject) = (recent, false)
            while let byte = bytes.next(), byte != UInt8(ascii: "}"), isObject || byte != UInt8(ascii: ",") {
                if byte == UInt8(ascii: "{") { isObject = true }
                hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3
            }
            if seenHashes.count == Self.hashLimit { seenHashes = [] }
            if seenHashes.insert(hash).inserted { isNew = true }
        }
        return isNew
    }

    /// Whether the number at this place is before the oldest time. Times as text are checked in their turn.
    private func isOlder(_ place: IndexingIterator<[UInt8]>) -> Bool {
        var (bytes, number) = (place, Int64?.none)
        while let byte = bytes.next() {
            if byte == UInt8(ascii: " "), number == nil { continue }
            guard (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) else { break }
            number = (number ?? 0) &* 10 &+ Int64(byte - UInt8(ascii: "0"))
        }
        return number ?? .max < (oldest?.time.rawValue ?? .max) - Self.timeStep
    }
}
