internal import Base
internal import TextFormats

/// One type of a schema. It is a class, so that walks through a schema copy little.
final class AvroType: Sendable {
    enum Kind: String {
        case null, boolean, int, long, float, double, bytes, string
        case record, `enum`, fixed, array, map, union

        static let primitives: [Kind] = [.null, .boolean, .int, .long, .float, .double, .bytes, .string]
    }

    /// What only records, enums and fixed types have.
    struct Definition {
        let name: AvroName
        var doc: String?
        var aliases: [AvroName] = []
        /// The record was declared with the type `error`.
        var isError = false
        var fields: [AvroField] = []
        var symbols: [String] = []
        /// Stands in for the symbols that a reader does not know.
        var defaultSymbol: String?
        var size = 0
    }

    let kind: Kind
    let definition: Definition?
    /// The types of a record's fields, the branches of a union, or the type in an array or a map.
    let parts: [TypeIndex]
    /// The index of each field, symbol or branch.
    let indexes: NameDictionary<Int>
    /// The attributes that the specification leaves to users, and those of logical types.
    let properties: OrderedFields
    let logicalType: LogicalType?
    /// Whether this is a union of several types besides null.
    let hasAlternatives: Bool

    init(
        _ kind: Kind, _ definition: Definition? = nil, parts: [TypeIndex] = [],
        indexes: NameDictionary<Int> = [:], properties: OrderedFields = OrderedFields()
    ) {
        self.kind = kind
        self.definition = definition
        self.parts = parts
        self.indexes = indexes
        self.properties = properties
        logicalType = LogicalType(properties, of: kind, size: definition?.size ?? 0)
        hasAlternatives = kind == .union && parts.count > (indexes["null"] == nil ? 1 : 2)
    }

    var name: AvroName? { definition?.name }
    var aliases: [AvroName] { definition?.aliases ?? [] }
    var fields: [AvroField] { definition?.fields ?? [] }
    var symbols: [String] { definition?.symbols ?? [] }
    var size: Int { definition?.size ?? 0 }

    /// The type's name as a branch of a union.
    var label: String { name?.full ?? kind.rawValue }

    /// The type as messages name it.
    var title: String { name.map { "\(kind.rawValue) \(quotedText($0.full))" } ?? kind.rawValue }
}

/// A field of a record.
struct AvroField: Sendable {
    enum Order: String {
        case ascending, descending, ignore
    }

    let name: String
    let type: TypeIndex
    let doc: String?
    /// It may have a wrong type, because registries hold such schemas from earlier times.
    let defaultValue: OrderedJSON?
    let order: Order
    let aliases: [String]
    let properties: OrderedFields
}
