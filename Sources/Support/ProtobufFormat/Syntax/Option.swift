/// An option such as `deprecated = true` or `(confluent.field_meta).doc = "Net price"`.
struct Option: Sendable {
    /// A part of an option's name, or a key in its value.
    struct Key: Sendable {
        var name: String
        var isExtension = false

        var inName: String { isExtension ? "(\(name))" : name }
        var inValue: String { isExtension ? "[\(name)]" : name }
    }

    typealias Entry = (key: Key, value: Value)

    enum Value: Sendable {
        case string([UInt8])
        /// A number, a Boolean or an enum's constant, as it was written.
        case word(String)
        /// The items are never lists.
        case list([Value])
        case message([(key: Key, value: Value)])

        var text: String? {
            if case .string(let bytes) = self { String(validating: bytes, as: UTF8.self) } else { nil }
        }
        var word: String? { if case .word(let word) = self { word } else { nil } }
        var entries: [Entry]? { if case .message(let entries) = self { entries } else { nil } }
        var items: [Value] { if case .list(let items) = self { items } else { [self] } }
    }

    var key: Key
    /// The parts of the name after the first.
    var path: [Key] = []
    var value: Value

    /// The value with the path moved into it: `(a).b = 1` means `(a) = { b: 1 }`.
    var wholeValue: Value { path.reversed().reduce(value) { .message([($1, $0)]) } }

    func isStandard(_ name: String) -> Bool { !key.isExtension && path.isEmpty && key.name == name }
}

extension Option {
    /// Marks a field as a group whose message is declared separately, as Protobuf's editions do. A text can
    /// then keep the order that the messages had in a descriptor.
    static var delimited: Option {
        Option(key: Key(name: "features"), path: [Key(name: "message_encoding")], value: .word("DELIMITED"))
    }

    var isDelimited: Bool {
        value.word == "DELIMITED" && ([key] + path).map(\.inName) == ["features", "message_encoding"]
    }

    init(_ name: String, _ value: Value) { self.init(key: Key(name: name), value: value) }
}

extension [Option] {
    func value(_ name: String) -> Option.Value? { last { $0.isStandard(name) }?.value }

    func flag(_ name: String) -> Bool? { value(name)?.word.flatMap { Bool($0) } }
}

extension Array {
    /// The elements with equal names, in the order in which each name first occurs. No group is empty.
    func grouped(by name: (Element) -> String) -> [[Element]] {
        var groups: [[Element]] = []
        var indexes: NameDictionary<Int> = [:]
        for element in self {
            let name = name(element)
            if let index = indexes[name] {
                groups[index].append(element)
            } else {
                indexes[name] = groups.count
                groups.append([element])
            }
        }
        return groups
    }
}
