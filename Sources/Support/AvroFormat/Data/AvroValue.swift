internal import Base
internal import TextFormats

/// A value on its way between a payload and JSON or a program's type.
public enum AvroValue: Sendable {
    /// A field of a record, or an item of a map.
    public typealias Entry = (key: String, value: AvroValue)

    case null
    case boolean(Bool)
    case integer(Int64)
    case real(Double)
    /// A string, or the symbol of an enum.
    case text(String)
    case bytes([UInt8])
    case array([AvroValue])
    /// A record or a map.
    case object([Entry])
    /// A value with the simple name of its type, which tells the branch of a union.
    indirect case named(String, AvroValue)

    /// A number in decimal digits. Reading never returns it.
    case digits(String)
    /// A time since 1970, for a date or a timestamp. Reading never returns it.
    case instant(microseconds: Int64)
    /// A value of the underlying type with its meaning. Only reading returns it.
    indirect case logical(LogicalType, AvroValue)

    init(_ json: OrderedJSON) {
        switch json {
        case .null: self = .null
        case .bool(let value): self = .boolean(value)
        case .number(let digits): self = .digits(digits)
        case .text(let text): self = .text(text)
        case .array(let items): self = .array(items.map(AvroValue.init))
        case .object(let fields): self = .object(fields.map { ($0.key, AvroValue($0.value)) })
        }
    }

    /// The value without its name and its logical type.
    public var plain: AvroValue {
        switch self {
        case .named(_, let value), .logical(_, let value): value.plain
        default: self
        }
    }

    /// The value as messages name it.
    public var title: String {
        switch self {
        case .null: "null"
        case .boolean(let value): "\(value)"
        case .integer(let number): "the number \(number)"
        case .real(let number): "the number \(number)"
        case .digits(let digits): "the number \(digits.prefix(60))"
        case .text(let text): "the string \(quotedText(text))"
        case .bytes(let bytes): "\(bytes.count) bytes"
        case .array: "a list"
        case .object: "an object"
        case .instant: "a date"
        case .named(_, let value), .logical(_, let value): value.title
        }
    }

    /// About the size of the value as JSON.
    var weight: Int {
        switch self {
        case .text(let text), .digits(let text): 2 + text.utf8.count
        case .bytes(let bytes): 2 + bytes.count
        case .array(let items): items.reduce(2) { $0 + $1.weight }
        case .object(let entries): entries.reduce(2) { $0 + $1.key.utf8.count + $1.value.weight }
        case .named(_, let value), .logical(_, let value): value.weight
        default: 4
        }
    }
}

/// The kinds of JSON values, by which a value without a label tells its branch of a union.
enum JSONShape {
    case null, boolean, number, string, array, object

    /// The shape that a type's values usually have.
    init(of type: AvroType) {
        switch type.kind {
        case .null: self = .null
        case .boolean: self = .boolean
        case .int, .long, .float, .double: self = type.logicalType == nil ? .number : .string
        case .bytes, .string, .enum, .fixed: self = .string
        case .array: self = .array
        case .record, .map, .union: self = .object
        }
    }

    init(of value: AvroValue) {
        switch value {
        case .null: self = .null
        case .boolean: self = .boolean
        case .integer, .real, .digits: self = .number
        case .text, .bytes, .instant: self = .string
        case .array: self = .array
        case .object: self = .object
        case .named(_, let value), .logical(_, let value): self.init(of: value)
        }
    }
}
