internal import CommandLineKit
internal import TextFormats

/// Turns comparisons into what is printed.
enum Report {
    /// A table for people.
    static func text(_ comparison: Comparison) -> String {
        var text = "\(comparison.title)\n"
        let settings = comparison.settings.map { "\($0.name) \($0.value)" }.joined(separator: ", ")
        if !settings.isEmpty { text += "  \(settings)\n" }
        let sides = [comparison.baselineName] + comparison.referenceNames
        let headings = ["dmq"] + sides.flatMap { [$0, "dmq/\($0)"] }
        var table = TextTable(
            columns: [("", .left), ("unit", .left)] + headings.map { ($0, .right) } + [("target", .left)])
        for figure in comparison.figures {
            let target = comparison.target(of: figure)
            var verdict = ""
            if let target {
                let text = target.text(baseline: comparison.baselineName)
                verdict = "\(text) \(target.isMet(by: figure) == true ? "met" : "MISSED")"
            }
            var cells = [figure.metric.name, figure.metric.unit, cell(figure.ours, number)]
            for side in [figure.baseline] + figure.references {
                cells.append(cell(side.values, number))
                cells.append(cell(side.ratios) { DecimalText.format($0, fractionDigits: 2) })
            }
            table.append(cells + [verdict])
        }
        text += table.lines.map { "  \($0)\n" }.joined()
        let hash = comparison.hash == 0 ? "" : ", hash \(String(comparison.hash, radix: 16))"
        let load = DecimalText.format(comparison.loadAverage, fractionDigits: 1)
        return text + "  medians of \(comparison.runCount) runs in turn, load average \(load)\(hash)\n"
    }

    /// The median, and the range if the runs differ.
    private static func cell(_ values: Spread?, _ format: (Double) -> String) -> String {
        guard let values else { return "" }
        let (lowest, highest) = (format(values.range.lowerBound), format(values.range.upperBound))
        return format(values.median) + (lowest == highest ? "" : " (\(lowest)..\(highest))")
    }

    private static func number(_ value: Double) -> String {
        if value == value.rounded(), value.magnitude < 1e4 { return "\(Int(value))" }
        if value.magnitude < 0.01 { return DecimalText.format(value, fractionDigits: 4) }
        if value.magnitude >= 1000 { return DecimalText.grouped(Int64(value.rounded())) }
        return DecimalText.format(value, significantDigits: 3)
    }

    /// One JSON object, without a line end.
    static func json(_ comparison: Comparison) -> String {
        var json = JSONText()
        json.object { json in
            json.field("benchmark", comparison.title)
            json.object("settings") { json in
                for setting in comparison.settings { json.field(setting.name, setting.value) }
            }
            json.field("baseline", comparison.baselineName)
            json.field("runs", comparison.runCount)
            json.field("loadAverage", comparison.loadAverage)
            json.field("hash", String(comparison.hash, radix: 16))
            json.array("figures") { json in
                for figure in comparison.figures { write(figure, of: comparison, to: &json) }
            }
        }
        return json.text
    }

    private static func writeRange(_ name: String, of values: Spread?, to json: inout JSONText) {
        guard let range = values?.range else { return }
        json.object(name) { json in
            json.field("lowest", range.lowerBound)
            json.field("highest", range.upperBound)
        }
    }

    private static func write(_ figure: Figure, of comparison: Comparison, to json: inout JSONText) {
        json.object { json in
            json.field("name", figure.metric.name)
            json.field("unit", figure.metric.unit)
            json.field("median", figure.median)
            json.field("best", figure.best)
            json.field("baselineMedian", figure.baselineMedian)
            json.field("baselineBest", figure.baselineBest)
            json.field("ratio", figure.ratio)
            writeRange("range", of: figure.ours, to: &json)
            writeRange("baselineRange", of: figure.baseline.values, to: &json)
            writeRange("ratioRange", of: figure.baseline.ratios, to: &json)
            if !comparison.referenceNames.isEmpty {
                let references = zip(comparison.referenceNames, figure.references)
                json.object("references") { json in
                    for (name, side) in references { json.field(name, side.values?.median) }
                }
                json.object("referenceRanges") { json in
                    for (name, side) in references { writeRange(name, of: side.values, to: &json) }
                }
                json.object("referenceRatios") { json in
                    for (name, side) in references { json.field(name, side.ratios?.median) }
                }
            }
            if let target = comparison.target(of: figure) {
                json.field("target", target.text(baseline: comparison.baselineName))
                json.field("isMet", target.isMet(by: figure))
            }
        }
    }
}

/// Prints one JSON object on a line.
func printJSON(_ fields: (inout JSONText) -> Void) {
    var json = JSONText()
    json.object(fields)
    print(json.text)
}

extension Int {
    /// Such as "64 KiB".
    var asBytes: String { ByteCountText.format(Int64(self)) }
}
