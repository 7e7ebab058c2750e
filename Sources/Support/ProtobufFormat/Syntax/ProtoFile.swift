internal import SchemaFormat

/// The declarations of a .proto file as they were written, without comments and layout.
struct ProtoFile: Sendable {
    enum Syntax: String { case proto2, proto3 }

    struct Import {
        enum Kind: String, CaseIterable {
            case plain = "import"
            case exported = "import public"
            case weak = "import weak"
        }

        var path: String
        var kind: Kind
        var place = Place.unknown
    }

    /// A file that states no syntax has proto2.
    var syntax: Syntax?
    var package = ""
    var imports: [Import] = []
    var options: [Option] = []
    var members = Members()
    var services: [ServiceDeclaration] = []
    /// The first fault that leaves the meaning clear. Other registries have stored such texts.
    var flaw: SchemaError?

    /// The imports in their printed order and without repetitions, of which a public one is kept.
    var distinctImports: [Import] {
        let exported = NameSet(imports.filter { $0.kind == .exported }.map(\.path))
        let needed = imports.filter { $0.kind == .exported || !exported.contains($0.path) }
        var seen = NameSet()
        return Import.Kind.allCases.flatMap { kind in
            needed.filter { $0.kind == kind && seen.insert($0.path).inserted }
        }
    }
}

/// The declarations that both files and messages can contain.
struct Members: Sendable {
    var messages: [MessageDeclaration] = []
    var enums: [EnumDeclaration] = []
    var extends: [ExtendBlock] = []

    /// The messages in the order of their indexes. Those that maps and groups imply come last, because
    /// printing does not keep their place among the others.
    func allMessages(fields: [FieldDeclaration] = []) -> [MessageDeclaration] {
        messages + (fields + extends.flatMap(\.fields)).compactMap(\.impliedMessage)
    }
}

struct MessageDeclaration: Sendable {
    var name: String
    var place = Place.unknown
    var options: [Option] = []
    /// The fields outside of oneofs.
    var fields: [FieldDeclaration] = []
    var oneofs: [OneofDeclaration] = []
    var reserved: [RangeStatement] = []
    var extensionRanges: [RangeStatement] = []
    var members = Members()

    var isMapEntry: Bool { options.flag("map_entry") == true }

    /// All fields in their printed order, each with the index of its oneof.
    var allFields: [(field: FieldDeclaration, oneof: Int?)] {
        var all: [(field: FieldDeclaration, oneof: Int?)] = fields.withoutGroups.map { ($0, nil) }
        for (index, oneof) in oneofs.enumerated() {
            for field in oneof.fields.withoutGroups + oneof.fields.groups { all.append((field, index)) }
        }
        for group in fields.groups { all.append((group, nil)) }
        return all
    }

    var nestedMessages: [MessageDeclaration] { members.allMessages(fields: allFields.map(\.field)) }
}

enum Label: String { case optional, required, repeated }

struct FieldDeclaration: Sendable {
    enum Content: Sendable {
        /// A scalar type, an enum or a message.
        case named(String)
        case map(key: String, value: String)
        indirect case group(MessageDeclaration)
    }

    var label: Label?
    var content: Content
    var name: String
    var number: Int
    /// These include `default` and `json_name`, which are written like options.
    var options: [Option] = []
    var place = Place.unknown

    var isGroup: Bool { if case .group = content { true } else { false } }
    var isEncodedAsGroup: Bool { isGroup || options.contains(where: \.isDelimited) }
    var isRepeated: Bool { if case .map = content { true } else { label == .repeated } }
    var jsonName: String? { options.value("json_name")?.text }

    var typeName: String {
        switch content {
        case .named(let name): name
        case .map: Spelling.camelCase("_" + name) + "Entry"
        case .group(let body): body.name
        }
    }

    /// The entry of a map, or the body of a group.
    var impliedMessage: MessageDeclaration? {
        switch content {
        case .named: nil
        case .group(let body): body
        case .map(let key, let value):
            MessageDeclaration(
                name: typeName, place: place, options: [Option("map_entry", .word("true"))],
                fields: [
                    FieldDeclaration(content: .named(key), name: "key", number: 1, place: place),
                    FieldDeclaration(content: .named(value), name: "value", number: 2, place: place),
                ])
        }
    }
}

extension [FieldDeclaration] {
    var groups: Self { filter(\.isGroup) }
    var withoutGroups: Self { filter { !$0.isGroup } }
}

struct OneofDeclaration: Sendable {
    var name: String
    var place = Place.unknown
    var options: [Option] = []
    var fields: [FieldDeclaration] = []
}

struct ExtendBlock: Sendable {
    var target: String
    var place = Place.unknown
    var fields: [FieldDeclaration] = []
}

/// A `reserved` or `extensions` statement.
struct RangeStatement {
    struct Numbers {
        var first: Int
        /// The number after `to`, if there is one.
        var last: Int?
    }

    var numbers: [Numbers] = []
    var names: [String] = []
    var options: [Option] = []
    var place = Place.unknown
}

struct EnumDeclaration {
    struct Constant {
        var name: String
        var number: Int
        var options: [Option]
        var place = Place.unknown
    }

    var name: String
    var place = Place.unknown
    var options: [Option] = []
    var constants: [Constant] = []
    var reserved: [RangeStatement] = []

    /// The index of the constant 0, if the enum begins with it. Negative constants may come before it,
    /// because normalized texts are sorted by numbers.
    var leadingZero: Int? {
        constants.firstIndex { $0.number >= 0 }.flatMap { constants[$0].number == 0 ? $0 : nil }
    }
}

struct ServiceDeclaration {
    struct Argument {
        var type: String
        var isStream: Bool
    }

    struct Method {
        var name: String
        var request: Argument
        var response: Argument
        var options: [Option] = []
        var place = Place.unknown
    }

    var name: String
    var place = Place.unknown
    var options: [Option] = []
    var methods: [Method] = []
}
