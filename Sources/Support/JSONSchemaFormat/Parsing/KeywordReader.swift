internal import SchemaFormat
internal import TextFormats

/// Reads the keywords of one subschema, and refuses malformed ones. Absent keywords are nil or empty.
struct KeywordReader {
    let source: SchemaSource
    let compiler: SchemaCompiler
    private let isOnlyReference: Bool

    init(_ source: SchemaSource, compiler: SchemaCompiler) {
        self.source = source
        self.compiler = compiler
        isOnlyReference = source.isOnlyReference
    }

    subscript(keyword: String) -> SchemaSource? {
        isOnlyReference && keyword != "$ref" && keyword != "definitions" ? nil : source.keyword(keyword)
    }

    func hasAny(of keywords: String...) -> Bool { keywords.contains { self[$0] != nil } }

    func schema(_ keyword: String) throws(SchemaError) -> NodeID? { try self[keyword].map(compiler.node) }

    func schemas(_ keyword: String) throws(SchemaError) -> [NodeID] {
        guard let list = self[keyword] else { return [] }
        var ids: [NodeID] = []
        for (index, value) in try list.array().enumerated() {
            ids.append(try compiler.node(for: list.child(value, named: String(index))))
        }
        return ids
    }

    func branches(_ keyword: String) throws(SchemaError) -> [NodeID] {
        let ids = try schemas(keyword)
        if ids.isEmpty, let list = self[keyword] { throw list.mismatch("at least one schema") }
        return ids
    }

    func entries(_ keyword: String) throws(SchemaError) -> [(name: String, value: SchemaSource)] {
        guard let map = self[keyword] else { return [] }
        guard let fields = map.json.fields else { throw map.mismatch("an object") }
        return fields.map { ($0.key, map.child($0.value, named: $0.key)) }
    }

    func number(_ keyword: String) throws(SchemaError) -> ExactNumber? {
        guard let value = self[keyword] else { return nil }
        guard case .number(let written) = value.json else { throw value.mismatch("a number") }
        return try ExactNumber(written, budget: compiler.budget)
    }

    /// Reads a pair such as `minItems` and `maxItems`.
    func bounds(_ minimum: String, _ maximum: String) throws(SchemaError) -> CountBounds {
        CountBounds(minimum: try count(minimum), maximum: try count(maximum))
    }

    private func count(_ keyword: String) throws(SchemaError) -> Int? {
        guard let value = self[keyword], let number = try number(keyword) else { return nil }
        guard number.isWhole, number.sign >= 0 else { throw value.mismatch("an integer of at least 0") }
        // No record comes near a count that a Double would round.
        return value.json.double.flatMap { Int(exactly: $0) } ?? .max
    }

    func types() throws(SchemaError) -> [JSONType] {
        guard let value = self["type"] else { return [] }
        var types: [JSONType] = []
        for name in value.json.array ?? [value.json] {
            guard let type = name.text.flatMap(JSONType.init(rawValue:)) else {
                throw value.mismatch("one of " + JSONType.allCases.map(\.rawValue).joined(separator: ", "))
            }
            if !types.contains(type) { types.append(type) }
        }
        if types.isEmpty { throw value.mismatch("at least one type") }
        return types
    }

    /// The values that both `enum` and `const` allow.
    func allowedValues() throws(SchemaError) -> ValueSet? {
        var listed = ValueSet()
        let list = try self["enum"]?.array()
        for value in list ?? [] { try listed.insert(value, budget: compiler.budget) }
        guard let constant = self["const"]?.json else { return list == nil ? nil : listed }
        var allowed = ValueSet()
        let isListed = try listed.contains(constant, budget: compiler.budget)
        if isListed || list == nil { try allowed.insert(constant, budget: compiler.budget) }
        return allowed
    }
}
