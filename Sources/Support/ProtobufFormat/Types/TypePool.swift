internal import Base
internal import ProtobufWire
internal import SchemaFormat

/// The messages and enums of a file and all its imports. Types refer to each other by their indexes here,
/// so that recursive messages make no cycles of references.
struct TypePool {
    var messages = SegmentedArray<MessageType>()
    var enums = SegmentedArray<EnumType>()
    var symbols = SymbolTable()

    func message(named fullName: String) -> Int? {
        symbols.descendant(Spelling.parts(fullName), of: SymbolTable.root).flatMap {
            symbols[$0].type?.message
        }
    }

    /// The message that the URL of a `google.protobuf.Any` ends with.
    func message(url: String) -> Int? {
        url.split(separator: "/").last.flatMap { message(named: String($0)) }
    }

    /// The key and value, if a field of this type is a map.
    func mapEntry(_ type: FieldType) -> (key: Field, value: Field)? {
        guard let index = type.message, messages[index].isMapEntry else { return nil }
        return (messages[index].fields[0], messages[index].fields[1])
    }

    func fullName(of type: FieldType) -> String {
        switch type {
        case .scalar(let scalar): scalar.rawValue
        case .enumeration(let index): enums[index].fullName
        case .message(let index), .group(let index): messages[index].fullName
        }
    }

    /// The name that means a type in every scope.
    func absoluteName(of type: FieldType) -> String {
        if case .scalar(let scalar) = type { scalar.rawValue } else { "." + fullName(of: type) }
    }

    /// Whether a value counts as one of the type. Numbers that a closed enum lacks are unknown fields.
    func admits(_ bits: UInt64, as type: FieldType) -> Bool {
        guard case .enumeration(let index) = type, enums[index].isClosed else { return true }
        return enums[index].names[Int32(truncatingIfNeeded: bits)] != nil
    }
}

enum FieldType: Equatable {
    case scalar(ScalarType)
    case enumeration(Int)
    case message(Int)
    case group(Int)

    var message: Int? {
        switch self {
        case .message(let index), .group(let index): index
        case .scalar, .enumeration: nil
        }
    }

    var wireType: WireType {
        switch self {
        case .scalar(let scalar): scalar.wireType
        case .enumeration: .varint
        case .message: .delimited
        case .group: .startGroup
        }
    }

    var isPackable: Bool { wireType != .delimited && wireType != .startGroup }
}

struct Field {
    /// An extension has its full name in brackets, as in JSON.
    var name: String
    var jsonName: String
    let number: Int
    let type: FieldType
    /// The label as it was written.
    let label: Label?
    let isRepeated: Bool
    let isPacked: Bool
    /// Only proto3 demands that strings are UTF-8.
    let needsUTF8: Bool
    /// Whether a zero or an empty string differs from an absent value.
    var hasPresence: Bool
    var oneof: Int?
    /// The place among the required fields of its message.
    var requiredIndex: Int?

    var isExtension: Bool { name.hasPrefix("[") }
}

struct MessageType {
    let fullName: String
    /// The name without the package.
    let localName: String
    let isMapEntry: Bool
    let extensionRanges: NumberRanges
    /// The nested messages in the order of their message indexes.
    var nested: [Int] = []
    /// The number of nested messages that are not implied by a map or group. They come first.
    var declaredCount = 0
    var oneofs: [String] = []
    /// The fields and extensions, which `indexFields` sorts by their numbers.
    var fields: [Field] = []
    var requiredCount = 0
    /// The indexes of the fields by both spellings of their names.
    var indexes: NameDictionary<Int> = [:]
    var wellKnown: WellKnownType?

    /// Prepares the lookups. It is called again after extensions were added.
    mutating func indexFields() {
        (indexes, requiredCount) = ([:], 0)
        fields.sort { $0.number < $1.number }
        for (index, field) in fields.enumerated() { indexes[field.jsonName] = index }
        for index in fields.indices {
            indexes[fields[index].name] = index
            guard fields[index].label == .required else { continue }
            fields[index].requiredIndex = requiredCount
            requiredCount += 1
        }
    }

    func field(named name: String) -> Field? { indexes[name].map { fields[$0] } }
}

extension [Field] {
    /// Finds a field among sorted ones.
    @inline(__always)
    func index(ofNumber number: Int) -> Int? {
        // Most messages number their fields from 1 without gaps.
        if number <= count, self[number - 1].number == number { return number - 1 }
        let index = indices.firstByBisection { self[$0].number >= number }
        return index < count && self[index].number == number ? index : nil
    }
}

struct EnumType {
    let fullName: String
    /// The enums of proto2 have no other values than their constants.
    let isClosed: Bool
    /// The first name of each number.
    var names: [Int32: String] = [:]
    var numbers: NameDictionary<Int32> = [:]
    var beginsWithZero = false

    var isNullValue: Bool { fullName == "google.protobuf.NullValue" }
}
