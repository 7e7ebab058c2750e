internal import SchemaFormat

/// One demand of a subschema, or a combination of demands: the unit in which schemas are compared.
///
/// `{"type": ["string", "null"], "enum": [...]}` is a conjunction of two facets, of which the first is a
/// choice between two more. References and combinations of a single member are replaced by their content.
struct Facet: Hashable {
    enum Kind: Hashable {
        case anything, nothing
        /// A type with its keywords.
        case type(JSONType)
        case values, condition
        case negation(NodeID)
        case reference(NodeID)
        /// All demands of a subschema that has several.
        case whole
        case typeList, allOf, anyOf, oneOf
    }

    let graph: SchemaGraph
    let node: SchemaNode
    let kind: Kind

    static func of(_ id: NodeID, in graph: SchemaGraph, budget: Budget) throws(SchemaError) -> Facet {
        let whole = Facet(graph: graph, node: graph[id], kind: .whole)
        try budget.enterSubschema(at: whole.place)
        defer { budget.leaveSubschema() }
        let demands = whole.demands
        return demands.count > 1 ? whole : try whole.facet(demands.first ?? .anything, budget: budget)
    }

    static func == (left: Facet, right: Facet) -> Bool {
        left.graph === right.graph && left.node === right.node && left.kind == right.kind
    }

    func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(node)) }

    var place: Place { node.place }
    var isChoice: Bool { kind == .typeList || kind == .anyOf || kind == .oneOf }
    var isConjunction: Bool { kind == .whole || kind == .allOf }

    /// What the facet allows, for messages.
    var summary: String {
        switch kind {
        case .anything: "any value"
        case .nothing: "no value"
        case .type(let type): type.withArticle
        case .typeList: node.types.map(\.withArticle).joined(separator: " or ")
        case .values: "a value among [\(listing(node.allowedValues?.values ?? []))]"
        case .condition: "a value that passes if, then and else"
        case .negation: "a value that \"not\" leaves over"
        case .reference: "a value of another subschema"
        case .whole:
            demands.map { Facet(graph: graph, node: node, kind: $0).summary }.joined(separator: " that is ")
        case .allOf: "a value that fits all parts of an allOf"
        case .anyOf: "an alternative of an anyOf"
        case .oneOf: "an alternative of a oneOf"
        }
    }

    /// Whether the two are probably versions of each other, so that their differences are worth telling.
    func resembles(_ other: Facet) -> Bool {
        switch (kind, other.kind) {
        case (.type(let type), .type(let other)): type.family == other.family
        case (.negation, .negation): true
        default: kind == other.kind
        }
    }

    /// The alternatives of a choice, or the parts of a conjunction.
    func members(budget: Budget) throws(SchemaError) -> [Facet] {
        let kinds: [Kind] =
            switch kind {
            case .whole: demands
            case .typeList: node.types.map(Kind.type)
            default: branches(of: kind).map(Kind.reference)
            }
        return try kinds.map { kind throws(SchemaError) in try facet(kind, budget: budget) }
    }

    private func facet(_ kind: Kind, budget: Budget) throws(SchemaError) -> Facet {
        guard case .reference(let id) = kind else { return Facet(graph: graph, node: node, kind: kind) }
        return try .of(id, in: graph, budget: budget)
    }

    private func branches(of kind: Kind) -> [NodeID] {
        guard let logic = node.logic else { return [] }
        return kind == .allOf ? logic.allOf : kind == .anyOf ? logic.anyOf : logic.oneOf
    }

    private var demands: [Kind] {
        if node.isFalse { return [.nothing] }
        var kinds: [Kind] = node.types.count > 1 ? [.typeList] : node.types.map(Kind.type)
        if node.types.isEmpty {
            // Keywords imply their type here: a schema with `properties` is meant for objects.
            if node.objects != nil { kinds.append(.type(.object)) }
            if node.arrays != nil { kinds.append(.type(.array)) }
            if node.strings != nil { kinds.append(.type(.string)) }
            if node.numbers != nil { kinds.append(.type(.number)) }
        }
        if node.allowedValues != nil { kinds.append(.values) }
        kinds += node.links.map { .reference(graph.links[$0].target) }
        guard let logic = node.logic else { return kinds }
        for kind in [Kind.allOf, .anyOf, .oneOf] {
            let ids = branches(of: kind)
            if let first = ids.first { kinds.append(ids.count == 1 ? .reference(first) : kind) }
        }
        if let excluded = logic.not { kinds.append(.negation(excluded)) }
        if logic.condition != nil { kinds.append(.condition) }
        return kinds
    }
}
