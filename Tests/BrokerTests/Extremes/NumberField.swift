@testable import ProtocolSchema

/// A field of a message that holds a number, or a list of numbers.
struct NumberField {
    /// The names of the fields that lead to it.
    let path: [String]
    let type: FieldType

    var name: String { path.joined(separator: ".") }

    /// All of a version of a message, tagged ones included.
    static func all(in message: MessageSchema, version: Int) -> [NumberField] {
        func fields(_ structure: Structure, _ above: [String]) -> [NumberField] {
            structure.fields.filter { $0.versions.contains(version) }.flatMap { field -> [NumberField] in
                var type = field.type
                if case .array(let element) = type { type = element }
                if case .structure(let name) = type, let inner = message.structure(name) {
                    return fields(inner, above + [field.name])
                }
                let found = NumberField(path: above + [field.name], type: type)
                return found.extremes.isEmpty ? [] : [found]
            }
        }
        return fields(message.structures[0], [])
    }

    /// 0, -1, the minimum and the maximum of its type, with their bytes.
    var extremes: [(text: String, bytes: [UInt8])] {
        func values<Value: FixedWidthInteger>(_ all: [Value]) -> [(text: String, bytes: [UInt8])] {
            all.map { ("\($0)", RandomMessage.big(UInt64(truncatingIfNeeded: $0), Value.bitWidth / 8)) }
        }
        switch type {
        case .int8: return values([0, -1, Int8.min, Int8.max])
        case .int16: return values([0, -1, Int16.min, Int16.max])
        case .int32: return values([0, -1, Int32.min, Int32.max])
        case .int64: return values([0, -1, Int64.min, Int64.max])
        case .uint16: return values([0, UInt16.max])
        case .float64:
            let all: [Double] = [0, -1, .leastNonzeroMagnitude, .greatestFiniteMagnitude, .infinity, .nan]
            return all.map { ("\($0)", RandomMessage.big($0.bitPattern, 8)) }
        default: return []
        }
    }
}

/// Copies the bytes of a message and replaces one field, in the first element of each list on its path. Empty
/// lists, null structures and missing tags on the path are filled in with defaults.
struct FieldReplacer {
    private typealias Path = ArraySlice<String>

    private let message: MessageSchema
    private let version: Int
    private let replacement: [UInt8]
    private var rest: ArraySlice<UInt8> = []
    private var isFlexible: Bool { message.isFlexible(version) }

    init(_ message: MessageSchema, version: Int, replacement: [UInt8]) {
        self.message = message
        self.version = version
        self.replacement = replacement
    }

    func replacing(_ field: NumberField, in body: [UInt8]) -> [UInt8] {
        reading(body) { $0.structure(message.structures[0], field.path[...]) }
    }

    private func reading(_ bytes: [UInt8], _ body: (inout FieldReplacer) -> [UInt8]) -> [UInt8] {
        var reader = self
        reader.rest = bytes[...]
        return body(&reader)
    }

    /// - Parameter path: from here to the field; nil: it is elsewhere.
    private mutating func structure(_ structure: Structure, _ path: Path?) -> [UInt8] {
        let present = structure.fields.filter { $0.versions.contains(version) }
        var result: [UInt8] = []
        for field in present where field.tag == nil {
            result += value(of: field, path?.first == field.name ? path?.dropFirst() : nil)
        }
        guard isFlexible else { return result }
        var tags: [Int: [UInt8]] = [:]
        for _ in 0..<varint() {
            let tag = varint()
            tags[tag] = consumeBytes(varint())
        }
        if let field = present.first(where: { $0.name == path?.first }), let tag = field.tag {
            let old = tags[tag] ?? RandomMessage.defaultBytes(of: field, message, version)
            tags[tag] = reading(old) { $0.value(of: field, path?.dropFirst()) }
        }
        result += RandomMessage.varint(tags.count)
        for (tag, bytes) in tags.sorted(by: { $0.key < $1.key }) {
            result += RandomMessage.varint(tag) + RandomMessage.varint(bytes.count) + bytes
        }
        return result
    }

    private mutating func value(of field: Field, _ path: Path?) -> [UInt8] {
        switch field.type {
        case .array(let element):
            let count = length(byteCount: 4)
            if count < 1, let path { return bytes(ofLength: 1, byteCount: 4) + filled(element, path) }
            var result = bytes(ofLength: count, byteCount: 4)
            for index in 0..<max(count, 0) { result += scalar(element, index == 0 ? path : nil) }
            return result
        case .structure where field.nullable?.contains(version) == true:
            let presence = consumeBytes(1)
            if presence == [1] { return presence + scalar(field.type, path) }
            return path.map { [1] + filled(field.type, $0) } ?? presence
        default: return scalar(field.type, path)
        }
    }

    /// A value that the message lacks: defaults, and the replacement.
    private func filled(_ type: FieldType, _ path: Path) -> [UInt8] {
        guard case .structure(let name) = type, let inner = message.structure(name) else {
            return replacement
        }
        let fields = inner.fields.filter { $0.versions.contains(version) && $0.tag == nil }
        let defaults = fields.flatMap { RandomMessage.defaultBytes(of: $0, message, version) }
        return reading(defaults + (isFlexible ? [0] : [])) { $0.structure(inner, path) }
    }

    private mutating func scalar(_ type: FieldType, _ path: Path?) -> [UInt8] {
        let old: [UInt8]
        switch type {
        case .bool, .int8: old = consumeBytes(1)
        case .int16, .uint16: old = consumeBytes(2)
        case .int32: old = consumeBytes(4)
        case .int64, .float64: old = consumeBytes(8)
        case .uuid: old = consumeBytes(16)
        case .string, .bytes, .records:
            let byteCount = type == .string ? 2 : 4
            let count = length(byteCount: byteCount)
            old = bytes(ofLength: count, byteCount: byteCount) + consumeBytes(max(count, 0))
        case .structure(let name): return message.structure(name).map { structure($0, path) } ?? []
        case .array: old = []
        }
        return path == nil ? old : replacement
    }

    private mutating func consumeBytes(_ count: Int) -> [UInt8] {
        defer { rest = rest.dropFirst(count) }
        return Array(rest.prefix(count))
    }

    private mutating func varint() -> Int {
        let byte = Int(rest.removeFirst())
        return byte < 128 ? byte : byte - 128 + varint() * 128
    }

    /// -1 for null.
    private mutating func length(byteCount: Int) -> Int {
        if isFlexible { return varint() - 1 }
        let bytes = consumeBytes(byteCount)
        return bytes[0] == 0xFF ? -1 : bytes.reduce(0) { $0 << 8 | Int($1) }
    }

    private func bytes(ofLength length: Int, byteCount: Int) -> [UInt8] {
        isFlexible
            ? RandomMessage.varint(length + 1)
            : RandomMessage.big(UInt64(truncatingIfNeeded: length), byteCount)
    }
}
