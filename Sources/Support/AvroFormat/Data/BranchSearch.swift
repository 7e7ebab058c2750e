/// Orders the branches of a union by how likely a value is meant for them.
struct BranchSearch {
    struct Candidate {
        /// The index in the union.
        let branch: Int
        let value: AvroValue
        /// Whether the value looks like one of this branch, so that its refusal is worth showing.
        var isLikely = true
        /// The keys that were around the value.
        var labels: [String] = []
    }

    let union: AvroType
    let types: TypeTable

    /// The branch that `{"label": value}` names with its full name.
    func labelled(_ value: AvroValue) -> Candidate? {
        guard case .object(let entries) = value, entries.count == 1,
            let branch = union.indexes[entries[0].key]
        else { return nil }
        return Candidate(branch: branch, value: entries[0].value, labels: [entries[0].key])
    }

    /// The branch that a label names without the namespace, and in any case of letters. This is how Swift
    /// encodes the cases of enums, with the key `_0` for an associated value without a label.
    func looselyLabelled(_ value: AvroValue) -> Candidate? {
        guard case .object(let entries) = value.plain, entries.count == 1 else { return nil }
        let matching = union.parts.indices.filter { isCalled(entries[0].key, types[union.parts[$0]]) }
        guard matching.count == 1 else { return nil }
        if case .object(let inner) = entries[0].value, inner.count == 1, inner[0].key == "_0" {
            return Candidate(branch: matching[0], value: inner[0].value, labels: [entries[0].key, "_0"])
        }
        return Candidate(branch: matching[0], value: entries[0].value, labels: [entries[0].key])
    }

    /// The branches for a value without a label.
    func unlabelled(_ value: AvroValue) -> [Candidate] {
        let shape = JSONShape(of: value)
        var (preferred, likely, others): ([Candidate], [Candidate], [Candidate]) = ([], [], [])
        for (branch, part) in union.parts.enumerated() {
            let type = types[part]
            if case .named(let name, _) = value, type.name?.simple == name {
                preferred.insert(Candidate(branch: branch, value: value), at: 0)
            } else if isMade(for: value.plain, type) {
                preferred.append(Candidate(branch: branch, value: value))
            } else if JSONShape(of: type) == shape {
                likely.append(Candidate(branch: branch, value: value))
            } else if type.kind != .null {
                others.append(Candidate(branch: branch, value: value, isLikely: !union.hasAlternatives))
            }
        }
        // A float takes any number, but may round it.
        if let index = likely.firstIndex(where: { types[union.parts[$0.branch]].kind == .float }) {
            likely.append(likely.remove(at: index))
        }
        return preferred + likely + others
    }

    /// Whether a type holds a value without converting or rounding it.
    private func isMade(for value: AvroValue, _ type: AvroType) -> Bool {
        switch (value, type.kind) {
        case (.text, .string), (.text, .enum), (.real, .double): true
        case (.integer, .int), (.integer, .long): type.logicalType == nil
        case (.digits(let digits), .int), (.digits(let digits), .long):
            type.logicalType == nil && JavaJSON.isWhole(digits)
        case (.digits(let digits), .double): !JavaJSON.isWhole(digits)
        default: false
        }
    }

    private func isCalled(_ label: String, _ type: AvroType) -> Bool {
        (type.name?.simple ?? type.label).utf8.elementsEqual(label.utf8) { $0 | 0x20 == $1 | 0x20 }
    }
}
