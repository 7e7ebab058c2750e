internal import Base
internal import ProtobufWire
internal import SchemaFormat
internal import TextFormats

/// A fault in a record. It collects its path while it is thrown, so that valid records pay nothing for it.
struct RecordError: Error, CustomStringConvertible {
    private let reason: String
    private let isBeyondLimit: Bool
    /// The names of the fields around the fault, the innermost first.
    private var path: [String] = []
    /// The same way through a JSON value, with its indexes and its spelling of the names.
    private(set) var keys: [String] = []

    init(_ reason: String, isBeyondLimit: Bool = false) {
        self.reason = reason
        self.isBeyondLimit = isBeyondLimit
    }

    init(expected: String, found value: OrderedJSON) {
        let found: String =
            switch value {
            case .array: "an array"
            case .object: "an object"
            case .text(let text): "the string \(quotedText(text))"
            default: String(value.printed.prefix(40))
            }
        self.init("expected \(expected), but found \(found)")
    }

    init(missing field: Field) { self.init("the required field \(quotedText(field.name)) is missing") }

    static func checkDepth(_ depth: Int) throws(RecordError) {
        guard depth > SchemaLimits.depth else { return }
        throw RecordError("messages are nested more than \(SchemaLimits.depth) deep", isBeyondLimit: true)
    }

    func within(_ name: String) -> RecordError {
        var error = self
        error.path.append(name)
        return error
    }

    func under(_ key: String) -> RecordError {
        var error = self
        error.keys.append(key)
        return error
    }

    var description: String {
        path.isEmpty
            ? reason : "at \(quotedText(path.reversed().joined(separator: "."), limit: 200)): \(reason)"
    }

    var schemaError: SchemaError { isBeyondLimit ? .beyondLimit(description) : .invalidData(description) }
}

/// Reads the fields of a record.
typealias WireCursor = ProtobufCursor<RecordError>

extension RecordError: WireFailure {
    init(malformed reason: String) { self.init(reason) }

    static var refusesOverflow: Bool { false }

    static func checkGroup(depth: Int) throws(RecordError) { try checkDepth(depth) }
}
