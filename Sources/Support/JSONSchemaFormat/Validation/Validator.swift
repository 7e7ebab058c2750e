internal import SchemaFormat
internal import TextFormats

/// Checks one record, and explains its first violation.
final class Validator {
    let graph: SchemaGraph
    let budget: Budget
    /// The indexes of the items or properties to which a schema was applied, for the values being checked.
    /// Those of the current value come last. `unevaluatedItems` and `unevaluatedProperties` need them.
    private var evaluated: [Int] = []
    private var tracksEvaluation = false
    /// The resources that were entered and have dynamic anchors, the outermost first.
    private var dynamicScope: [Int] = []
    /// False within an alternative that may fail, where a message would be wasted.
    private var explains = true
    private var problem = ""
    /// The keys that lead to the violation, the innermost first.
    private var path: [String] = []
    /// The property that the violation is about, if the message speaks of the object around it.
    private var member: String?

    var faultPath: [String] { path.reversed() + (member.map { [$0] } ?? []) }

    init(_ graph: SchemaGraph, byteCount: Int, stepLimit: Int = .max) {
        self.graph = graph
        // Also a short value can meet hundreds of alternatives, or a pattern that takes quadratic time.
        let stepCount = SchemaLimits.stepCount(forByteCount: byteCount) + 2_000 * min(byteCount, 1_000)
        budget = Budget(for: "checking the record", stepCount: min(stepCount, stepLimit))
    }

    func validate(_ value: OrderedJSON) throws(SchemaError) {
        if try check(value, against: .root) { return }
        let place = path.reversed().reduce(Place()) { $0[$1] }
        throw .invalidData("\(path.isEmpty ? "the value" : "the value at \(place)") \(problem)")
    }

    /// Notes a violation, and returns false.
    func refuse(
        by keyword: @autoclosure () -> Place, member: String? = nil, _ predicate: @autoclosure () -> String
    ) -> Bool {
        if explains { (problem, self.member) = ("\(predicate()) (schema: \(keyword()))", member) }
        return false
    }

    func check(_ value: OrderedJSON, against id: NodeID) throws(SchemaError) -> Bool {
        let node = graph[id]
        try budget.enterSubschema(at: node.place)
        let (start, wasTracking) = (evaluated.count, tracksEvaluation)
        let unevaluated: NodeID? =
            switch value {
            case .array: node.arrays?.unevaluated
            case .object: node.objects?.unevaluated
            default: nil
            }
        let widensScope = graph.dynamicAnchors[node.resource] != nil && dynamicScope.last != node.resource
        if unevaluated != nil { tracksEvaluation = true }
        if widensScope { dynamicScope.append(node.resource) }

        var fits = try SubschemaCheck(node: node, validator: self).accepts(value)
        if fits, let unevaluated { fits = try checkMembers(of: value, unevaluatedSince: start, unevaluated) }

        if widensScope { dynamicScope.removeLast() }
        if tracksEvaluation && !(fits && wasTracking) { evaluated.removeSubrange(start...) }
        tracksEvaluation = wasTracking
        budget.leaveSubschema()
        return fits
    }

    /// Checks an item, or the property with the given key, of the current value.
    func check(
        member: OrderedJSON, at index: Int, key: String? = nil, against id: NodeID
    ) throws(SchemaError) -> Bool {
        let wasTracking = tracksEvaluation
        tracksEvaluation = false
        var fits = false
        defer { if !fits && explains { path.append(key ?? String(index)) } }
        fits = try check(member, against: id)
        tracksEvaluation = wasTracking
        if fits && tracksEvaluation { evaluated.append(index) }
        return fits
    }

    /// A check whose failure is no violation by itself.
    /// - Parameter index: set if the value is an item of the current value, and a match evaluates it.
    func matches(_ value: OrderedJSON, at index: Int? = nil, _ id: NodeID) throws(SchemaError) -> Bool {
        let explained = explains
        explains = false
        defer { explains = explained }
        guard let index else { return try check(value, against: id) }
        return try check(member: value, at: index, against: id)
    }

    /// Like `matches`, but a match evaluates nothing of the current value.
    func matchesAside(_ value: OrderedJSON, _ id: NodeID) throws(SchemaError) -> Bool {
        let wasTracking = tracksEvaluation
        tracksEvaluation = false
        defer { tracksEvaluation = wasTracking }
        return try matches(value, id)
    }

    func check(
        _ value: OrderedJSON, alternatives: [NodeID], areExclusive: Bool, of node: SchemaNode
    ) throws(SchemaError) -> Bool {
        if alternatives.isEmpty { return true }
        var place: Place { node.place[areExclusive ? "oneOf" : "anyOf"] }
        var match: Int?
        for (index, id) in alternatives.enumerated() where try matches(value, id) {
            if !areExclusive && !tracksEvaluation { return true }
            if areExclusive, let match {
                return refuse(by: place, "fits the alternatives \(match) and \(index), but may fit only one")
            }
            match = index
        }
        if match != nil { return true }
        guard explains else { return false }
        // If the type leaves one alternative, as for a nullable field, its violation says more.
        let candidates = alternatives.filter { id in
            graph[id].types.isEmpty || graph[id].types.contains { $0.family == JSONType(of: value) }
        }
        if candidates.count == 1 { return try check(value, against: candidates[0]) }
        return refuse(by: place, "fits none of the alternatives")
    }

    func target(of link: Link) throws(SchemaError) -> NodeID {
        guard let anchor = link.dynamicAnchor else { return link.target }
        for resource in dynamicScope {
            try budget.spend(reading: anchor)
            if let target = graph.dynamicAnchors[resource]?[anchor] { return target }
        }
        return link.target
    }

    private func checkMembers(
        of value: OrderedJSON, unevaluatedSince start: Int, _ id: NodeID
    ) throws(SchemaError) -> Bool {
        let fields = value.fields
        let members: [OrderedJSON] = value.array ?? fields?.map(\.value) ?? []
        try budget.spend(members.count + evaluated.count - start)
        var isEvaluated = [Bool](repeating: false, count: members.count)
        for index in evaluated[start...] { isEvaluated[index] = true }
        for (index, member) in members.enumerated() where !isEvaluated[index] {
            guard try check(member: member, at: index, key: fields?[index].key, against: id) else {
                return false
            }
        }
        return true
    }
}
