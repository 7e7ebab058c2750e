internal import Base
internal import SchemaFormat
internal import TextFormats

/// The rules for numbers, strings and listed values.
struct ScalarRules {
    let check: PairCheck

    func compareNumbers() throws(SchemaError) {
        guard let reader = check.reader.node.numbers else { return }
        let writer = check.writer.node.numbers
        let bounds: [(keyword: String, isUpper: Bool, ExactNumber?, written: ExactNumber?)] = [
            ("maximum", true, reader.maximum, writer?.maximum),
            ("minimum", false, reader.minimum, writer?.minimum),
            ("exclusiveMaximum", true, reader.exclusiveMaximum, writer?.exclusiveMaximum),
            ("exclusiveMinimum", false, reader.exclusiveMinimum, writer?.exclusiveMinimum),
        ]
        for (keyword, isUpper, bound, written) in bounds {
            try check.budget.spend((bound?.digitCount ?? 0) / 16)
            check.compareBound(keyword, isUpper: isUpper, bound, written: written)
        }
        guard let divisor = reader.multipleOf else { return }
        var verb = "ADDED"
        if let written = writer?.multipleOf {
            if try written.isMultiple(of: divisor, budget: check.budget) { return }
            verb = try divisor.isMultiple(of: written, budget: check.budget) ? "EXPANDED" : "CHANGED"
        }
        report("multipleOf", verb: verb, "\(divisor)", written: writer?.multipleOf?.description)
    }

    func compareStrings() throws(SchemaError) {
        let (reader, writer) = (check.reader.node.strings, check.writer.node.strings)
        check.compareCounts("Length", reader?.length, written: writer?.length)
        guard let pattern = reader?.pattern?.source else { return }
        try check.budget.spend(reading: pattern)
        let written = writer?.pattern?.source
        if pattern == written { return }
        let verb = written == nil ? "ADDED" : "CHANGED"
        report("pattern", verb: verb, quotedText(pattern), written: written.map { quotedText($0) })
    }

    func compareAllowedValues() throws(SchemaError) {
        guard let reader = check.reader.node.allowedValues, let writer = check.writer.node.allowedValues
        else { return }
        let missing = try writer.values(missingFrom: reader, budget: check.budget)
        if missing.isEmpty { return }
        let hasNewValues = reader.values.count > writer.values.count - missing.count
        let keyword = check.reader.node.json["enum"] == nil ? "const" : "enum"
        check.report(.valuesRemoved(missing, hasNewValues: hasNewValues), at: check.reader.place[keyword])
    }

    private func report(_ keyword: String, verb: String, _ value: String, written: String?) {
        check.report(.keyword(keyword, verb: verb, value, written: written), at: check.reader.place[keyword])
    }
}
