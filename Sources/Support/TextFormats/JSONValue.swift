public import Names

/// JSON (RFC 8259) read into memory, for small files and for requests. Nesting deeper than `maximumDepth` and
/// objects with a key twice are refused. A byte order mark is skipped, and UTF-16 converted.
public enum JSONValue: Equatable, Sendable {
    case null
    case bool(Bool)
    case integer(Int64)
    /// A number that is no whole one of 64 bits.
    case number(Double)
    case text(String)
    case array([JSONValue])
    /// Keys are compared by their bytes: they can be names, such as those of record headers.
    case object(NameDictionary<JSONValue>)

    /// So that hostile input cannot use up the stack.
    public static let maximumDepth = 8

    /// Reads one value and white space around it.
    /// - Parameter verbatim: paths of keys. An object or array at one of them is checked, and returned as the
    ///   text that it was written as, with the order of its keys and all digits of its numbers.
    public static func parse(
        _ bytes: [UInt8], maximumDepth: Int = JSONValue.maximumDepth, verbatim: [[String]] = []
    ) throws(JSONError) -> JSONValue {
        var parser = JSONParser<JSONValue>(
            bytes: TextEncoding.utf8(bytes), maximumDepth: maximumDepth, verbatim: verbatim)
        return try parser.document()
    }

    /// Nil for anything that is not one value and white space around it.
    public init?(parsing bytes: [UInt8]) {
        guard let value = try? Self.parse(bytes) else { return nil }
        self = value
    }

    /// The field of an object; nil for what is none, or has no such field.
    public subscript(key: String) -> JSONValue? {
        if case .object(let fields) = self { fields[key] } else { nil }
    }

    public var integer: Int64? { if case .integer(let value) = self { value } else { nil } }
    public var text: String? { if case .text(let value) = self { value } else { nil } }
    public var array: [JSONValue]? { if case .array(let value) = self { value } else { nil } }
}

extension JSONValue: JSONTree {
    init?(digits: String, isWhole: Bool) {
        if isWhole, let whole = Int64(digits) {
            self = .integer(whole)
        } else if let number = Double(digits), number.isFinite {
            self = .number(number)
        } else {
            return nil
        }
    }

    static var noFields: NameDictionary<JSONValue> { [:] }

    static func add(_ value: JSONValue, named key: String, to fields: inout NameDictionary<JSONValue>) -> Bool
    {
        fields.updateValue(value, forKey: key) == nil
    }
}
