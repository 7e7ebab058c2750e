internal import SchemaFormat
internal import TextFormats

/// One subschema, in a form that is the same for all drafts. A group of keywords is nil if none is used.
final class SchemaNode: Sendable {
    let json: OrderedJSON
    let place: Place
    let draft: Draft
    /// A key of `SchemaGraph.dynamicAnchors`.
    let resource: Int
    /// Indexes of `SchemaGraph.links`.
    let links: [Int]
    /// Empty if all types are allowed.
    let types: [JSONType]
    let allowedValues: ValueSet?
    let numbers: NumberKeywords?
    let strings: StringKeywords?
    let arrays: ArrayKeywords?
    let objects: ObjectKeywords?
    let logic: LogicKeywords?

    var isFalse: Bool { json.boolean == false }

    init(_ reader: KeywordReader) throws(SchemaError) {
        json = reader.source.json
        place = reader.source.place
        draft = reader.source.draft
        resource = reader.source.resource
        links = ["$ref", "$dynamicRef", "$recursiveRef"].compactMap { keyword in
            reader[keyword].map { reader.compiler.addLink($0, isDynamic: keyword != "$ref") }
        }
        types = try reader.types()
        allowedValues = try reader.allowedValues()
        numbers = try NumberKeywords(reader)
        strings = try StringKeywords(reader)
        arrays = try ArrayKeywords(reader)
        objects = try ObjectKeywords(reader)
        logic = try LogicKeywords(reader)
        for keyword in ["title", "description", "format"] { _ = try reader[keyword]?.text() }
        for keyword in ["definitions", "$defs"] {
            for entry in try reader.entries(keyword) { _ = try reader.compiler.node(for: entry.value) }
        }
    }
}

struct CountBounds {
    let minimum: Int?
    let maximum: Int?
}

final class NumberKeywords: Sendable {
    let minimum: ExactNumber?
    let maximum: ExactNumber?
    let exclusiveMinimum: ExactNumber?
    let exclusiveMaximum: ExactNumber?
    let multipleOf: ExactNumber?

    init?(_ reader: KeywordReader) throws(SchemaError) {
        guard reader.hasAny(of: "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf")
        else { return nil }
        minimum = try reader.number("minimum")
        maximum = try reader.number("maximum")
        if reader.source.draft == .draft4 {
            exclusiveMinimum = try reader["exclusiveMinimum"]?.boolean() == true ? minimum : nil
            exclusiveMaximum = try reader["exclusiveMaximum"]?.boolean() == true ? maximum : nil
        } else {
            exclusiveMinimum = try reader.number("exclusiveMinimum")
            exclusiveMaximum = try reader.number("exclusiveMaximum")
        }
        multipleOf = try reader.number("multipleOf")
        guard let multipleOf, let source = reader["multipleOf"] else { return }
        if multipleOf.sign <= 0 { throw source.mismatch("a number above 0") }
        if multipleOf.digitCount > ExactNumber.divisorDigitCount {
            throw source.mismatch("at most \(ExactNumber.divisorDigitCount) significant digits")
        }
    }
}

final class StringKeywords: Sendable {
    let length: CountBounds
    let pattern: Pattern?

    init?(_ reader: KeywordReader) throws(SchemaError) {
        guard reader.hasAny(of: "minLength", "maxLength", "pattern") else { return nil }
        length = try reader.bounds("minLength", "maxLength")
        pattern = try reader["pattern"].map { source throws(SchemaError) in
            try reader.compiler.pattern(source.text(), at: source.place)
        }
    }
}

final class ArrayKeywords: Sendable {
    let count: CountBounds
    let isUnique: Bool
    /// The schemas of the first items, and the one of all that follow.
    let prefix: [NodeID]
    let rest: NodeID?
    let contains: NodeID?
    let containedCount: CountBounds
    let unevaluated: NodeID?

    init?(_ reader: KeywordReader) throws(SchemaError) {
        guard
            reader.hasAny(
                of: "items", "prefixItems", "additionalItems", "minItems", "maxItems", "uniqueItems",
                "contains", "minContains", "maxContains", "unevaluatedItems")
        else { return nil }
        count = try reader.bounds("minItems", "maxItems")
        isUnique = try reader["uniqueItems"]?.boolean() ?? false
        let additional = try reader.schema("additionalItems")
        if let items = reader["items"], items.json.array != nil {
            if items.draft == .draft2020 {
                throw items.mismatch("one schema (a list belongs in prefixItems)")
            }
            prefix = try reader.schemas("items")
            rest = additional
        } else {
            prefix = try reader.schemas("prefixItems")
            rest = try reader.schema("items")
        }
        contains = try reader.schema("contains")
        containedCount = try reader.bounds("minContains", "maxContains")
        unevaluated = try reader.schema("unevaluatedItems")
    }
}

final class ObjectKeywords: Sendable {
    let count: CountBounds
    let required: [String]
    let properties: NameDictionary<NodeID>
    /// The keys of `properties`, in the order of the text.
    let names: [String]
    let patterns: [(pattern: Pattern, schema: NodeID)]
    let additional: NodeID?
    let unevaluated: NodeID?
    let propertyNames: NodeID?
    let dependentNames: [(name: String, required: [String], place: Place)]
    let dependentSchemas: [(name: String, schema: NodeID)]

    init?(_ reader: KeywordReader) throws(SchemaError) {
        guard
            reader.hasAny(
                of: "properties", "required", "additionalProperties", "patternProperties", "minProperties",
                "maxProperties", "propertyNames", "dependencies", "dependentRequired", "dependentSchemas",
                "unevaluatedProperties")
        else { return nil }
        let compiler = reader.compiler
        func namedSchema(_ entry: (name: String, value: SchemaSource)) throws(SchemaError) -> (String, NodeID)
        {
            (entry.name, try compiler.node(for: entry.value))
        }
        count = try reader.bounds("minProperties", "maxProperties")
        required = try reader["required"]?.names() ?? []
        let declared = try reader.entries("properties")
        properties = NameDictionary(uniqueKeysWithValues: try declared.map(namedSchema))
        names = declared.map(\.name)
        patterns = try reader.entries("patternProperties").map { entry throws(SchemaError) in
            (try compiler.pattern(entry.name, at: entry.value.place), try compiler.node(for: entry.value))
        }
        additional = try reader.schema("additionalProperties")
        unevaluated = try reader.schema("unevaluatedProperties")
        propertyNames = try reader.schema("propertyNames")
        // Draft 2019-09 split `dependencies` in two, and lets validators go on checking it.
        let mixed = try reader.entries("dependencies")
        let lists = try reader.entries("dependentRequired") + mixed.filter { $0.value.json.array != nil }
        let schemas = try reader.entries("dependentSchemas") + mixed.filter { $0.value.json.array == nil }
        dependentNames = try lists.map { entry throws(SchemaError) in
            (entry.name, try entry.value.names(), entry.value.place)
        }
        dependentSchemas = try schemas.map(namedSchema)
    }
}

/// The keywords that apply further schemas to the same value.
final class LogicKeywords: Sendable {
    let allOf: [NodeID]
    let anyOf: [NodeID]
    let oneOf: [NodeID]
    let not: NodeID?
    let condition: NodeID?
    let then: NodeID?
    let otherwise: NodeID?

    init?(_ reader: KeywordReader) throws(SchemaError) {
        guard reader.hasAny(of: "allOf", "anyOf", "oneOf", "not", "if", "then", "else") else { return nil }
        allOf = try reader.branches("allOf")
        anyOf = try reader.branches("anyOf")
        oneOf = try reader.branches("oneOf")
        not = try reader.schema("not")
        condition = try reader.schema("if")
        then = try reader.schema("then")
        otherwise = try reader.schema("else")
    }
}
