internal import Base
internal import TextFormats

/// Turns types into JSON, with the attributes in the order in which Confluent's registry stores them.
///
/// Normalizing sorts properties, aliases and the keys in defaults, and gives numeric defaults the form of
/// their type. It drops the empty documentation of types, and defaults of a wrong type.
struct SchemaPrinter {
    let types: TypeTable
    let normalizes: Bool
    /// The named types that need no definition any more.
    var known: Set<TypeIndex>

    mutating func json(_ index: TypeIndex, in namespace: String) -> OrderedJSON {
        let type = types[index]
        if let definition = type.definition {
            guard known.insert(index).inserted else { return .text(definition.name.text(in: namespace)) }
            return json(type, definition, in: namespace)
        }
        if type.kind == .union { return .array(type.parts.map { json($0, in: namespace) }) }
        var object = OrderedFields()
        object.add(.text(type.label), named: "type")
        if let part = type.parts.first {
            object.add(json(part, in: namespace), named: type.kind == .array ? "items" : "values")
        }
        add(type.properties, of: type.logicalType, to: &object)
        return object.count == 1 ? .text(type.label) : .object(object)
    }

    private mutating func json(
        _ type: AvroType, _ definition: AvroType.Definition, in namespace: String
    ) -> OrderedJSON {
        let name = definition.name
        var object = OrderedFields()
        object.add(.text(definition.isError && !normalizes ? "error" : type.kind.rawValue), named: "type")
        object.add(.text(name.simple), named: "name")
        if name.namespace != namespace { object.add(.text(name.namespace), named: "namespace") }
        if let doc = definition.doc, !(normalizes && doc.isEmpty) { object.add(.text(doc), named: "doc") }
        switch type.kind {
        case .record: object.add(.array(type.fields.map { json($0, in: name.namespace) }), named: "fields")
        case .enum: object.add(.array(type.symbols.map { .text($0) }), named: "symbols")
        default: object.add(.number(String(type.size)), named: "size")
        }
        if let symbol = definition.defaultSymbol { object.add(.text(symbol), named: "default") }
        add(type.properties, of: type.logicalType, to: &object)
        let aliases = normalizes ? type.aliases.sorted { $0.full < $1.full } : type.aliases
        add(aliases: aliases.map { $0.text(in: name.namespace) }, to: &object)
        return .object(object)
    }

    private mutating func json(_ field: AvroField, in namespace: String) -> OrderedJSON {
        var object = OrderedFields()
        object.add(.text(field.name), named: "name")
        object.add(json(field.type, in: namespace), named: "type")
        if let doc = field.doc { object.add(.text(doc), named: "doc") }
        if let given = field.defaultValue,
            let value = normalizes ? normalized(given.withSortedKeys, as: field.type) : given
        {
            object.add(value, named: "default")
        }
        if field.order != .ascending { object.add(.text(field.order.rawValue), named: "order") }
        add(aliases: normalizes ? field.aliases.sorted() : field.aliases, to: &object)
        add(field.properties, of: nil, to: &object)
        return .object(object)
    }

    private func add(aliases: [String], to object: inout OrderedFields) {
        if !aliases.isEmpty { object.add(.array(aliases.map { .text($0) }), named: "aliases") }
    }

    private func add(
        _ properties: OrderedFields, of logicalType: LogicalType?, to object: inout OrderedFields
    ) {
        var properties = properties
        if normalizes, let sorted = OrderedJSON.object(properties).withSortedKeys.fields {
            let firstKeys: [String] =
                switch logicalType {
                case nil: []
                case .decimal(let decimal):
                    ["logicalType", "precision"] + (decimal.scale > 0 ? ["scale"] : [])
                default: ["logicalType"]
                }
            for (key, value) in sorted where firstKeys.contains(key) { object.add(value, named: key) }
            properties = sorted
        }
        for (key, value) in properties { object.add(value, named: key) }
    }

    /// Nil for a number or a string where the type has none. Of a union only the first branch counts.
    private func normalized(_ value: OrderedJSON, as index: TypeIndex) -> OrderedJSON? {
        let type = types[index]
        switch (value, type.kind) {
        case (_, .union): return type.parts.first.flatMap { normalized(value, as: $0) }
        case (.number, .int), (.number, .long): return value.integer == nil ? nil : value
        case (.number, .float): return value.double.map { JavaJSON.number(Float($0)) }
        case (.number, .double): return value.double.map { JavaJSON.number($0) }
        case (.text(let text), .float), (.text(let text), .double): return Double(text) == nil ? nil : value
        case (.text, .string), (.text, .enum), (.text, .bytes), (.text, .fixed): return value
        case (.number, _), (.text, _): return nil
        case (.array(let items), .array): return .array(items.map { normalized($0, as: type.parts[0]) ?? $0 })
        case (.object(let fields), .map), (.object(let fields), .record):
            var object = OrderedFields()
            for (key, value) in fields {
                let part: Int? = type.kind == .map ? 0 : type.indexes[key]
                object.add(part.flatMap { normalized(value, as: type.parts[$0]) } ?? value, named: key)
            }
            return .object(object)
        default: return value
        }
    }
}
