internal import Base
internal import Names

/// JSON that keeps the order of its keys and the digits of its numbers, so that it can be printed again.
public enum OrderedJSON: Sendable {
    case null
    case bool(Bool)
    /// The number as it was written.
    case number(String)
    case text(String)
    case array([OrderedJSON])
    case object(OrderedFields)

    /// Reads UTF-8 without a byte order mark. An object with a key twice is refused.
    public static func parse(
        _ bytes: [UInt8], maximumDepth: Int, allowsComments: Bool = false
    ) throws(JSONError) -> OrderedJSON {
        var parser = JSONParser(bytes: bytes, maximumDepth: maximumDepth)
        parser.allowsComments = allowsComments
        return try parser.document()
    }

    /// Also reads what some other parsers accept: comments, text behind the value, and repeated keys, of
    /// which the last counts.
    public static func parseLeniently(_ bytes: [UInt8], maximumDepth: Int) -> OrderedJSON? {
        var parser = JSONParser(bytes: bytes, maximumDepth: maximumDepth)
        (parser.allowsComments, parser.allowsTrailingText) = (true, true)
        parser.allowsRepeatedKeys = true
        return try? parser.document()
    }

    /// Reads a file, a request or a response. Unlike `parse`, skips a byte order mark, converts UTF-16, and
    /// refuses numbers beyond the range of `Double`.
    /// - Parameters:
    ///   - maximumDepth: keeps hostile input from using up the stack.
    ///   - verbatim: paths of keys. An object or array at one of them is checked, and returned as the text
    ///     that it was written as.
    public static func parseDocument(
        _ bytes: [UInt8], maximumDepth: Int = 8, verbatim: [[String]] = []
    ) throws(JSONError) -> OrderedJSON {
        var parser = JSONParser(
            bytes: TextEncoding.utf8(bytes), maximumDepth: maximumDepth, verbatim: verbatim)
        parser.needsFiniteNumbers = true
        return try parser.document()
    }

    /// Nil for bytes that `parseDocument` refuses.
    public init?(parsing bytes: [UInt8]) {
        guard let value = try? Self.parseDocument(bytes) else { return nil }
        self = value
    }

    /// Whether the bytes follow the grammar of JSON. Keys may be repeated, and UTF-8 is not checked.
    public static func isWellFormed(_ bytes: [UInt8], maximumDepth: Int) -> Bool {
        var parser = JSONParser(bytes: bytes, maximumDepth: maximumDepth)
        parser.skipsValues = true
        return (try? parser.document()) != nil
    }

    /// The field of an object.
    public subscript(key: String) -> OrderedJSON? { fields?[key] }

    public var isNull: Bool { if case .null = self { true } else { false } }
    public var boolean: Bool? { if case .bool(let value) = self { value } else { nil } }
    /// Nil also for a number with a fraction or an exponent.
    public var integer: Int64? { if case .number(let digits) = self { Int64(digits) } else { nil } }
    public var double: Double? { if case .number(let digits) = self { Double(digits) } else { nil } }
    public var text: String? { if case .text(let value) = self { value } else { nil } }
    public var array: [OrderedJSON]? { if case .array(let value) = self { value } else { nil } }
    public var fields: OrderedFields? { if case .object(let value) = self { value } else { nil } }

    /// The value without white space.
    public var printed: String {
        var json = JSONText()
        write(to: &json)
        return json.text
    }

    /// The value with the keys of all objects in order.
    public var withSortedKeys: OrderedJSON {
        switch self {
        case .array(let values): return .array(values.map(\.withSortedKeys))
        case .object(let fields):
            var sorted = OrderedFields()
            for (key, value) in fields.sorted(by: { $0.key.utf16.lexicographicallyPrecedes($1.key.utf16) }) {
                sorted.add(value.withSortedKeys, named: key)
            }
            return .object(sorted)
        default: return self
        }
    }

    public func write(to json: inout JSONText) {
        switch self {
        case .null: json.value(rawJSON: "null")
        case .bool(let value): json.value(value)
        case .number(let digits): json.value(rawJSON: digits)
        case .text(let text): json.value(text)
        case .array(let values): json.array { json in for value in values { value.write(to: &json) } }
        case .object(let fields):
            json.object { json in
                for (key, value) in fields {
                    json.startField(key)
                    value.write(to: &json)
                }
            }
        }
    }
}

/// The fields of an object, in their order. Keys are compared by their bytes.
public struct OrderedFields: Sendable, RandomAccessCollection {
    private var fields: [(key: String, value: OrderedJSON)] = []
    /// Empty for small objects, where a search is faster than hashing. The literal `[:]` would cost as
    /// much time as parsing a small object.
    private var indexes = NameDictionary<Int>()

    private static let searchedCount = 16

    public init() {}

    public var startIndex: Int { 0 }
    public var endIndex: Int { fields.count }
    public subscript(index: Int) -> (key: String, value: OrderedJSON) { fields[index] }

    public subscript(key: String) -> OrderedJSON? { position(of: key).map { fields[$0].value } }

    private func position(of key: String) -> Int? {
        indexes.isEmpty ? fields.firstIndex { $0.key == key } : indexes[key]
    }

    mutating func replace(_ value: OrderedJSON, named key: String) {
        if let index = position(of: key) { fields[index].value = value }
    }

    /// Returns false, and changes nothing, if the key is there already.
    @discardableResult
    public mutating func add(_ value: OrderedJSON, named key: String) -> Bool {
        guard self[key] == nil else { return false }
        fields.append((key, value))
        if fields.count > Self.searchedCount {
            for index in indexes.count..<fields.count { indexes[fields[index].key] = index }
        }
        return true
    }
}
