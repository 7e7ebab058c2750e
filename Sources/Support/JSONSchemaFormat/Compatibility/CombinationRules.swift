internal import SchemaFormat

/// The rules for choices and conjunctions, and for facets of different kinds.
///
/// A refusal is followed by the findings within the member that was probably edited. Otherwise a change
/// deep inside a nullable object would only be reported as a changed `oneOf`.
struct CombinationRules {
    let check: PairCheck

    private var reader: Facet { check.reader }
    private var writer: Facet { check.writer }

    func compare() throws(SchemaError) {
        if reader.isChoice && writer.isChoice {
            if reader.kind == .oneOf && writer.kind != .oneOf {
                return check.report(.madeExclusive, at: reader.place)
            }
            return try compareMembers()
        }
        var pairs: [(reader: Facet, writer: Facet)] = []
        if reader.isChoice {
            pairs = try reader.members(budget: check.budget).map { ($0, writer) }
            // What fits all parts of a conjunction must not fit two exclusive alternatives.
            let isExclusive = reader.kind == .oneOf && writer.isConjunction
            if try compatibleCount(of: pairs, upTo: isExclusive ? 2 : 1) == 1 { return }
        }
        if reader.isConjunction {
            if writer.isConjunction { return try compareMembers() }
            pairs = try reader.members(budget: check.budget).map { ($0, writer) }
            if try compatibleCount(of: pairs, upTo: pairs.count) == pairs.count { return }
        } else if writer.isConjunction {
            var parts = try writer.members(budget: check.budget)
            if reader.isChoice { parts.removeAll { !$0.isChoice } }
            if try compatibleCount(of: parts.map { (reader, $0) }, upTo: 1) == 1 { return }
            pairs += parts.map { (reader, $0) }
        }
        check.report(.typeChanged(reader, written: writer), at: reader.place)
        try explain(pairs)
    }

    private func compatibleCount(
        of pairs: [(reader: Facet, writer: Facet)], upTo limit: Int
    ) throws(SchemaError) -> Int {
        var count = 0
        for pair in pairs where try check.reads(pair.reader, pair.writer) {
            count += 1
            if count == limit { break }
        }
        return count
    }

    /// Each alternative of the writer needs its own alternative of the reader, and each part of the reader's
    /// conjunction its own part of the writer's.
    private func compareMembers() throws(SchemaError) {
        let isChoice = reader.isChoice
        let seekers = try (isChoice ? writer : reader).members(budget: check.budget)
        let partners = try (isChoice ? reader : writer).members(budget: check.budget)
        func pair(_ seeker: Int, _ partner: Int) -> (reader: Facet, writer: Facet) {
            isChoice ? (partners[partner], seekers[seeker]) : (seekers[seeker], partners[partner])
        }
        var matching = Matching(partnerCount: partners.count, budget: check.budget) {
            (seeker, partner) throws(SchemaError) in
            let (reader, writer) = pair(seeker, partner)
            return try check.reads(reader, writer)
        }
        var unmatched: [Int] = []
        for seeker in seekers.indices where try !matching.add(seeker) {
            if try !isRepetition(seekers[seeker], of: seekers[..<seeker]) { unmatched.append(seeker) }
            if unmatched.count == SchemaLimits.incompatibilityCount { break }
        }
        guard let first = unmatched.first else { return }
        let free = matching.freePartners
        let change: Change =
            isChoice
            ? .alternativeLost(seekers[first], isRemoved: free.isEmpty)
            : .demandUnmet(seekers[first], isAdded: free.isEmpty)
        check.report(change, at: reader.place)
        for seeker in unmatched { try explain(free.map { pair(seeker, $0) }) }
    }

    private func isRepetition(_ member: Facet, of earlier: ArraySlice<Facet>) throws(SchemaError) -> Bool {
        var texts = ValueSet()
        try check.budget.spend(earlier.count)
        for other in earlier where other.kind == member.kind && other.node.resource == member.node.resource {
            try texts.insert(other.node.json, budget: check.budget)
        }
        return try texts.contains(member.node.json, budget: check.budget)
    }

    private func explain(_ pairs: [(reader: Facet, writer: Facet)]) throws(SchemaError) {
        let alike = pairs.filter { $0.reader.resembles($0.writer) }
        if alike.count == 1 { try check.descend(alike[0].reader, alike[0].writer) }
    }
}
