import Base
internal import SchemaFormat
internal import TextFormats

/// Reads the records in a JSON text: one, or an object that has a list of them in `records`.
public struct RecordReader {
    private let bytes: [UInt8]
    private let items: [OrderedJSON]
    /// The text once more, with documents as they were written. Most records have none.
    private var verbatim: OrderedJSON?
    /// The indexes of a page's records in the order of their logs. A search may return the newest first.
    private var order: [Int]?
    private let isList: Bool

    /// A union or a repeated field adds a level to each level of a decoded record.
    static let maximumDepth = 2 * SchemaLimits.depth + 4
    private static let documentDepth = 64
    private static let documentPaths = [["key"], ["value"], ["records", "key"], ["records", "value"]]

    /// - Parameter bytes: UTF-8.
    public init(_ bytes: [UInt8]) throws(RecordFault) {
        let json: OrderedJSON
        do throws(JSONError) {
            json = try OrderedJSON.parse(bytes, maximumDepth: Self.maximumDepth)
        } catch {
            // Names the lower limit, which is the one that users meet.
            if error.exceededDepth != nil { _ = try Self.parseVerbatim(bytes) }
            if String(validating: bytes, as: UTF8.self) == nil {
                throw RecordFault("it is not UTF-8; save the file in that encoding")
            }
            throw RecordFault("it is not JSON: \(error)", .syntax(error))
        }
        self.bytes = bytes
        isList = json["records"] != nil
        guard isList else {
            items = [json]
            return
        }
        guard let list = json["records"]?.array else { throw RecordFault("records must be a list") }
        // The responses of REST say more about their page, but nothing that could be meant for the records.
        if list.contains(where: { $0["offset"] == nil }) {
            _ = try FormObject(json, "a list of records", known: FormObject.Names(["records"]))
        } else if json.fields?.count != 1 {
            let places: [(Int64, Int64)] = list.map {
                ($0["partition"]?.integer ?? 0, $0["offset"]?.integer ?? 0)
            }
            order = list.indices.sorted { places[$0] < places[$1] }
        }
        items = list
    }

    public var count: Int { items.count }

    /// - Parameters:
    ///   - needsValue: refuses a record without a value. One that was exported always needs it.
    ///   - now: milliseconds since 1970, for relative times.
    public mutating func record(at index: Int, needsValue: Bool, now: @autoclosure () -> Int64)
        throws(RecordFault) -> IncomingRecord
    {
        let index = order?[index] ?? index
        return try IncomingRecord(items[index], needsValue: needsValue, now: now()) {
            name throws(RecordFault) in
            if verbatim == nil { verbatim = try Self.parseVerbatim(bytes) }
            let item = isList ? verbatim?["records"]?.array?[index] : verbatim
            return Array((item?[name]?.text ?? "").utf8)
        }
    }

    private static func parseVerbatim(_ bytes: [UInt8]) throws(RecordFault) -> OrderedJSON {
        do throws(JSONError) {
            return try OrderedJSON.parseDocument(bytes, maximumDepth: documentDepth, verbatim: documentPaths)
        } catch {
            throw RecordFault("a document cannot be read: \(error); write it as a string")
        }
    }

    /// Whether a line has only white space.
    public static func isBlank(_ line: ArraySlice<UInt8>) -> Bool {
        line.allSatisfy { $0 == 0x20 || $0 == 0x09 || $0 == 0x0A || $0 == 0x0D }
    }
}
