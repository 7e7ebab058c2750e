internal import SchemaFormat
internal import TextFormats

/// The compatibility rules for objects. If only one schema lists a property, the other schema's content model
/// decides: an open one allows any value, a closed one none, and a partially open one those of a subschema.
struct ObjectRules {
    /// The object of the reader or of the writer.
    private struct Side {
        let facet: Facet
        let keywords: ObjectKeywords?
        let required: NameSet
        /// What a property may be that neither its name nor a pattern describes.
        let rest: Facet

        init(_ facet: Facet, check: PairCheck) throws(SchemaError) {
            self.facet = facet
            keywords = facet.node.objects
            for name in keywords?.required ?? [] { try check.budget.spend(reading: name) }
            for name in keywords?.names ?? [] { try check.budget.spend(reading: name) }
            required = NameSet(keywords?.required ?? [])
            rest = try check.facet(keywords?.additional ?? keywords?.unevaluated, of: facet)
        }
    }

    private let check: PairCheck
    private let reader: Side
    private let writer: Side

    init(_ check: PairCheck) throws(SchemaError) {
        self.check = check
        reader = try Side(check.reader, check: check)
        writer = try Side(check.writer, check: check)
    }

    func compare() throws(SchemaError) {
        guard let keywords = reader.keywords else { return }
        for name in keywords.names { try compareProperty(name) }
        for name in writer.keywords?.names ?? [] where keywords.properties[name] == nil {
            try compareRemovedProperty(name)
        }
        try compareRest(keywords)
        try compareDependentNames(keywords)
        try compareDependentSchemas(keywords)
        check.compareCounts("Properties", keywords.count, written: writer.keywords?.count)
    }

    /// What a side allows under a name.
    private func property(_ name: String, of side: Side) throws(SchemaError) -> Facet {
        guard let keywords = side.keywords else { return side.rest }
        if let id = keywords.properties[name] { return try check.facet(id, of: side.facet) }
        for (pattern, id) in keywords.patterns where try pattern.occurs(in: name, budget: check.budget) {
            return try check.facet(id, of: side.facet)
        }
        return side.rest
    }

    private func compareProperty(_ name: String) throws(SchemaError) {
        let (read, written) = (try property(name, of: reader), try property(name, of: writer))
        let place = reader.facet.place["properties"][name]
        let isRequired = reader.required.contains(name)
        let fallback = reader.facet.node.json["properties"]?[name]?["default"] ?? read.node.json["default"]
        let canBeMissed =
            if isRequired && !writer.required.contains(name) { try !fits(fallback, asProperty: name) } else {
                false
            }
        if writer.keywords?.properties[name] != nil {
            if canBeMissed { check.report(.madeRequired(name), at: place) }
            try check.descend(read, written)
            return
        }
        let isOpen = written.kind == .anything
        if canBeMissed { check.report(.requiredAdded(name, isOpen: isOpen), at: place) }
        if !isOpen {
            if try !check.descend(read, written) { check.report(.additionNotCovered(.property), at: place) }
        } else if check.isStrict && !canBeMissed && read.kind != .anything && !hasPatterns(writer) {
            check.report(.propertyAddedToOpen(name, read, isRequired: isRequired), at: place)
        }
    }

    /// A default that the reader itself refuses cannot stand in for a property. One that cannot be checked
    /// counts.
    private func fits(_ fallback: OrderedJSON?, asProperty name: String) throws(SchemaError) -> Bool {
        guard let fallback, let id = reader.keywords?.properties[name] else { return false }
        let byteCount = fallback.printed.utf8.count
        let validator = Validator(reader.facet.graph, byteCount: byteCount)
        let fits = try? validator.matches(fallback, id)
        try check.budget.spend(validator.budget.spent + byteCount / 16)
        return fits ?? true
    }

    /// Confluent's registry does not count an object with `patternProperties` as open.
    private func hasPatterns(_ side: Side) -> Bool { side.keywords?.patterns.isEmpty == false }

    private func compareRemovedProperty(_ name: String) throws(SchemaError) {
        let (read, written) = (try property(name, of: reader), try property(name, of: writer))
        let place = writer.facet.place["properties"][name]
        if read.kind != .nothing {
            if try !check.descend(read, written) { check.report(.removalNotCovered(.property), at: place) }
        } else if check.isStrict && written.kind != .nothing {
            check.report(.removedFromClosed(.property), at: place)
        }
    }

    private func compareRest(_ keywords: ObjectKeywords) throws(SchemaError) {
        guard let id = keywords.additional ?? keywords.unevaluated else { return }
        let isClosed = reader.rest.kind == .nothing
        if !isClosed && writer.rest.kind != .anything {
            try check.descend(reader.rest, writer.rest)
        } else if check.isStrict, try !check.reads(reader.rest, writer.rest) {
            let change = Change.restNarrowed(
                .property, isUnevaluated: keywords.additional == nil, isClosed: isClosed)
            check.report(change, at: reader.facet.graph[id].place)
        }
    }

    private func compareDependentNames(_ keywords: ObjectKeywords) throws(SchemaError) {
        let written = writer.keywords?.dependentNames ?? []
        for (name, required, _) in written + keywords.dependentNames {
            for text in required + [name] { try check.budget.spend(reading: text) }
        }
        var promises: NameDictionary<NameSet> = [:]
        for (name, required, _) in written { promises[name, default: []].formUnion(required) }
        for (name, required, place) in keywords.dependentNames {
            let promised = promises[name] ?? []
            guard let missing = required.first(where: { !promised.contains($0) }) else { continue }
            let keepsAll = NameSet(required).isSuperset(of: promised)
            let verb = promises[name] == nil ? "ADDED" : keepsAll ? "EXTENDED" : "CHANGED"
            check.report(.dependentName(name, requires: missing, verb: verb), at: place)
        }
    }

    private func compareDependentSchemas(_ keywords: ObjectKeywords) throws(SchemaError) {
        let written = writer.keywords?.dependentSchemas ?? []
        for (name, _) in written + keywords.dependentSchemas { try check.budget.spend(reading: name) }
        // A name can stand in both `dependentSchemas` and `dependencies`.
        var promises = NameDictionary(grouping: written, by: \.name).mapValues { $0[...] }
        for (name, id) in keywords.dependentSchemas {
            if let promise = promises[name]?.popFirst()?.schema {
                try check.descend(check.facet(id, of: reader.facet), check.facet(promise, of: writer.facet))
            } else {
                check.report(.dependentSchemaAdded(name), at: reader.facet.graph[id].place)
            }
        }
    }
}
