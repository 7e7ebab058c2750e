internal import SchemaFormat
internal import TextFormats

/// Chooses the rules for a facet of the reader and one of the writer, and collects what they find.
final class PairCheck {
    let reader: Facet
    let writer: Facet
    private let comparison: Comparison
    private(set) var findings: [Finding] = []

    var budget: Budget { comparison.budget }
    var isStrict: Bool { comparison.policy == .strict }

    init(reader: Facet, writer: Facet, comparison: Comparison) {
        self.reader = reader
        self.writer = writer
        self.comparison = comparison
    }

    func run() throws(SchemaError) {
        switch (reader.kind, writer.kind) {
        case (.type(let type), .type(let written)) where type.family == written.family:
            if type == .integer && written == .number { report(.typeNarrowed, at: reader.place) }
            switch type {
            case .null, .boolean: break
            case .integer, .number: try ScalarRules(check: self).compareNumbers()
            case .string: try ScalarRules(check: self).compareStrings()
            case .array: try ArrayRules(self).compare()
            case .object: try ObjectRules(self).compare()
            }
        case (.values, .values): try ScalarRules(check: self).compareAllowedValues()
        case (.condition, .condition): break
        case (.negation(let excluded), .negation(let neverWritten)):
            if try !reads(facet(neverWritten, of: writer), facet(excluded, of: reader)) {
                report(.exclusionExtended, at: reader.place["not"])
            }
        case (.type, .type)
        where [reader, writer].allSatisfy { $0.node.json["connect.type"]?.text == "bytes" }:
            // Kafka Connect's converter has described its decimals both as strings and as numbers.
            break
        default: try CombinationRules(check: self).compare()
        }
    }

    /// A subschema on the same side as `owner`. One that is absent allows anything.
    func facet(_ id: NodeID?, of owner: Facet) throws(SchemaError) -> Facet {
        guard let id else { return Facet(graph: owner.graph, node: owner.node, kind: .anything) }
        return try .of(id, in: owner.graph, budget: budget)
    }

    /// Compares two facets without reporting anything.
    func reads(_ reader: Facet, _ writer: Facet) throws(SchemaError) -> Bool {
        try comparison.findings(reader: reader, writer: writer).isEmpty
    }

    /// Compares two facets, reports their findings, and returns whether there were none.
    @discardableResult
    func descend(_ reader: Facet, _ writer: Facet) throws(SchemaError) -> Bool {
        let found = try comparison.findings(reader: reader, writer: writer)
        for finding in found { add(finding) }
        return found.isEmpty
    }

    func report(_ change: Change, at place: Place) { add(Finding(change, at: place)) }

    private func add(_ finding: Finding) {
        guard findings.count < SchemaLimits.incompatibilityCount else { return }
        if !findings.contains(where: { $0 === finding }) { findings.append(finding) }
    }

    /// Reports a bound that the reader has added or tightened.
    func compareBound<Value: Comparable & CustomStringConvertible>(
        _ keyword: String, isUpper: Bool, _ bound: Value?, written: Value?
    ) {
        guard let bound else { return }
        if let written, isUpper ? written <= bound : written >= bound { return }
        let verb = written == nil ? "ADDED" : isUpper ? "DECREASED" : "INCREASED"
        report(
            .keyword(keyword, verb: verb, "\(bound)", written: written?.description),
            at: reader.place[keyword])
    }

    /// - Parameter suffix: the name of the keywords without "min" and "max".
    func compareCounts(_ suffix: String, _ bounds: CountBounds?, written: CountBounds?) {
        compareBound("max" + suffix, isUpper: true, bounds?.maximum, written: written?.maximum)
        compareBound("min" + suffix, isUpper: false, bounds?.minimum, written: written?.minimum)
    }
}
