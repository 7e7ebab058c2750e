internal import SchemaFormat

/// Decides whether a reader's schema is at least as loose as a writer's, by the rules that users know from
/// Confluent's registry. As there, changes within `if`, `then`, `else`, `contains`, `propertyNames` and
/// `patternProperties` are not judged, nor are names in `required` that `properties` does not list.
///
/// A pair that is met again within itself is assumed to be compatible, which ends recursion. If it then
/// fails, all that was concluded since is forgotten. Failures rest on no assumption, and are kept.
final class Comparison {
    private struct Pair: Hashable {
        let reader: Facet
        let writer: Facet
    }

    /// The steps for each pair and finding that is kept, so that the budget bounds memory too.
    private static let storageStepCount = 8

    let policy: CompatibilityPolicy
    let budget = Budget(for: "comparing the schemas", stepCount: SchemaLimits.comparisonStepCount)
    private var results: [Pair: [Finding]] = [:]
    private var assumed: [Pair] = []

    init(policy: CompatibilityPolicy) { self.policy = policy }

    func incompatibilities(reader: SchemaGraph, writer: SchemaGraph) throws(SchemaError) -> [Incompatibility]
    {
        try findings(
            reader: .of(.root, in: reader, budget: budget), writer: .of(.root, in: writer, budget: budget)
        )
        .map { $0.change.incompatibility(at: $0.place) }
    }

    func findings(reader: Facet, writer: Facet) throws(SchemaError) -> [Finding] {
        try budget.enterSubschema(at: reader.place)
        defer { budget.leaveSubschema() }
        if reader.kind == .anything || writer.kind == .nothing { return [] }
        let pair = Pair(reader: reader, writer: writer)
        if let known = results[pair] { return known }
        let start = assumed.count
        assumed.append(pair)
        results[pair] = []
        let check = PairCheck(reader: reader, writer: writer, comparison: self)
        try check.run()
        try budget.spend(Self.storageStepCount * max(1, check.findings.count))
        if !check.findings.isEmpty {
            while assumed.count > start { results[assumed.removeLast()] = nil }
            results[pair] = check.findings
        }
        return check.findings
    }
}

/// An incompatibility whose sentences are not written yet. Most belong to alternatives that are only tried.
final class Finding {
    let change: Change
    let place: Place

    init(_ change: Change, at place: Place) {
        self.change = change
        self.place = place
    }
}
