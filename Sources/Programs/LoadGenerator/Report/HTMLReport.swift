import Base
internal import TextFormats

/// Results side by side, in one page that needs no script and no other file.
struct HTMLReport {
    /// As many as there are colours.
    static let maximumResultCount = 8
    /// These differ between any two clusters, and say nothing about the load.
    private static let identifyingNames = ["bootstrap", "cluster", "topic"]

    let labels: [String]
    let results: [LoadResult]

    /// The names of the settings that make the results hard to compare.
    var differences: [String] {
        settingNames.filter { !Self.identifyingNames.contains($0) && Set(values(ofSetting: $0)).count > 1 }
    }

    private var settingNames: [String] { Set(results.flatMap { $0.settings.map(\.name) }).sorted() }

    private func values(ofSetting name: String) -> [String?] {
        results.map { $0.settings.first { $0.name == name }?.value }
    }

    var html: String {
        let title = labels.joined(separator: labels.count == 2 ? " and " : ", ")
        let differences = differences
        let same = settingNames.filter { !differences.contains($0) }
        let page: Markup = """
            <!doctype html>
            <html lang="en"><head><meta charset="utf-8">
            <meta http-equiv="Content-Security-Policy"
                content="default-src 'none'; style-src 'unsafe-inline'">
            <meta name="viewport" content="width=device-width, initial-scale=1">
            <title>dmq-bench: \(title)</title><style>\(Self.style)</style></head><body>
            <h1>dmq-bench: \(title)</h1>
            <div id="verdicts">\(results.indices.map(verdict))</div>\(comparability)
            <section><h2>Charts</h2>\(legend)\(phases)
            <div class="charts">\(ReportCharts(results: results).all.map(\.markup))</div></section>
            <h2>Figures</h2>\(table("figures", figures))
            \(differences.isEmpty ? "" : settings("Settings that differ", "differences", differences))
            \(settings(differences.isEmpty ? "Settings" : "Other settings", "settings", same))
            </body></html>

            """
        return page.html
    }

    private func label(_ place: Int) -> Markup {
        "<span class=\"key run\(place)\"><i></i>\(labels[place])</span>"
    }

    private func verdict(_ place: Int) -> Markup {
        let (result, verdict) = (results[place], Verdict(results[place]))
        let kinds = [("failure", verdict.failures), ("doubt", verdict.doubts), ("note", verdict.notes)]
        let items: [Markup] = kinds.flatMap { kind, texts in texts.map { "<li class=\"\(kind)\">\($0)</li>" }
        }
        let figures: [Markup] = Self.mainFigures(result).map { "<div><dt>\($0)</dt><dd>\($1)</dd></div>" }
        // A check that has found something is among the failures.
        let check = result.check.map { $0.isClean ? $0.text : "" } ?? "The records were not checked."
        return """
            <section class="verdict \(verdict.grade.rawValue)">
            <header><h2>\(verdict.headline)</h2>\(label(place))</header>
            \(items.isEmpty ? "" : "<ul>\(items)</ul>" as Markup)<dl>\(figures)</dl>
            \(check.isEmpty ? "" : "<p>\(check)</p>" as Markup)</section>

            """
    }

    private static func mainFigures(_ result: LoadResult) -> [(name: String, value: String)] {
        let measurement = result.measurement
        var figures: [(name: String, value: String)] = []
        if let flow = measurement.written ?? measurement.read {
            let name = measurement.written == nil ? "read" : "written"
            figures.append(
                result.limit?.rate.map { ("records/s, the limit", grouped($0)) }
                    ?? ("records/s \(name)", grouped(flow.recordsPerSecond)))
            figures.append(("MB/s \(name)", threeDigits(flow.megabytesPerSecond)))
        }
        for (name, flow) in [("p99, ack", measurement.written), ("p99, end to end", measurement.read)] {
            guard let latency = flow?.latency, latency.count > 0 else { continue }
            figures.append((name, DurationText.format(nanoseconds: latency.percentile(99))))
        }
        return figures
    }

    private var legend: Markup {
        let keys: [Markup] = labels.indices.map { label($0) }
        return keys.count == 1 ? "" : "<p class=\"legend\">\(keys)</p>"
    }

    private var comparability: Markup {
        let names = differences.joined(separator: ", ")
        if names.isEmpty { return "" }
        return "<p id=\"unlike\">These <a href=\"#differences\">settings differ</a>: \(names).</p>"
    }

    private var phases: Markup {
        guard results.contains(where: { $0.limit != nil }) else { return "" }
        return
            "<p>Of a search for the limit, the first chart shows all rates, and the others the last one.</p>"
    }

    private func settings(_ title: String, _ id: String, _ names: [String]) -> Markup {
        "<h2>\(title)</h2>\(table(id, names.map { ($0, values(ofSetting: $0)) }))"
    }

    /// Leaves out the rows for which no result has a value.
    private func table(_ id: String, _ rows: [(String, [String?])]) -> Markup {
        let heads: [Markup] = labels.indices.map { "<th scope=\"col\">\(label($0))</th>" }
        let body: [Markup] = rows.filter { $1.contains { $0 != nil } }.map { name, values in
            let cells: [Markup] = values.map { "<td>\($0 ?? "–")</td>" }
            return "<tr><th scope=\"row\">\(name)</th>\(cells)</tr>\n"
        }
        return """
            <div class="wide"><table id="\(id)">
            <thead><tr><td></td>\(heads)</tr></thead><tbody>\(body)</tbody></table></div>
            """
    }

    private var figures: [(String, [String?])] {
        let measurements = results.map(\.measurement)
        var rows: [(String, [String?])] = [
            ("workload", results.map(\.name)), ("limit", results.map { $0.limit?.text }),
        ]
        for (name, flows) in [("written", measurements.map(\.written)), ("read", measurements.map(\.read))] {
            rows.append(("\(name), records/s", flows.map { $0.map { grouped($0.recordsPerSecond) } }))
            rows.append(("\(name), MB/s", flows.map { $0.map { threeDigits($0.megabytesPerSecond) } }))
        }
        for (name, flows) in [("ack", measurements.map(\.written)), ("end to end", measurements.map(\.read))]
        {
            let latencies = flows.map { $0?.latency }.map { $0?.count == 0 ? nil : $0 }
            for (title, percent) in Measurement.percents {
                rows.append(
                    (
                        "\(name), \(title)",
                        latencies.map { $0.map { DurationText.format(nanoseconds: $0.percentile(percent)) } }
                    ))
            }
        }
        let cost = { (measurement: Measurement, time: ProcessorTime?) in
            time.flatMap(measurement.secondsPerGigabyte).map(threeDigits)
        }
        rows.append(("batches", measurements.map(\.batchText)))
        rows.append(("backlog", measurements.map { $0.backlog?.text }))
        rows.append(("broker CPU, s/GB", measurements.map { cost($0, $0.broker) }))
        rows.append(("generator CPU, s/GB", measurements.map { cost($0, $0.client) }))
        return rows + [("check", results.map { $0.check?.text })]
    }

    /// The colours are Okabe and Ito's, which people with colour blindness can tell apart.
    private static let style: Markup = """
        :root { color-scheme: light dark; --rule: #8884; }
        body { font: 15px/1.45 system-ui, sans-serif; max-width: 1160px; margin: 2em auto; padding: 0 1em; }
        h1 { font-size: 1.5em; } h2 { font-size: 1.2em; margin-top: 1.6em; } h3 { font-size: 1em; margin: 0; }
        h1, li, td, th { overflow-wrap: anywhere; }
        .wide { overflow-x: auto; }
        table { border-collapse: collapse; font-variant-numeric: tabular-nums; }
        th, td { padding: .2em .9em; border-bottom: 1px solid var(--rule); }
        th, td { text-align: right; min-width: 7em; }
        tbody th { text-align: left; font-weight: normal; white-space: nowrap; }
        #differences, #unlike { background: #e69f0022; }
        #unlike { padding: .6em 1em; overflow-wrap: anywhere; }
        #verdicts { display: grid; gap: 1em; }
        #verdicts { grid-template-columns: repeat(auto-fit, minmax(min(100%, 480px), 1fr)); }
        .verdict { border: 1px solid #009e73; border-radius: 6px; min-width: 0; }
        .verdict header { display: flex; flex-wrap: wrap; gap: 0 1em; padding: .5em 1em; }
        .verdict header { align-items: baseline; justify-content: space-between; overflow-wrap: anywhere; }
        .verdict h2 { margin: 0; font-size: 1.3em; }
        .verdict ul, .verdict dl, .verdict p { margin: .7em 1em; }
        .verdict ul { padding-left: 1.3em; }
        .verdict dl { display: flex; flex-wrap: wrap; gap: .4em 2em; }
        .verdict dd { margin: 0; font-size: 1.35em; } .verdict dt, .verdict p, .note { font-size: .9em; }
        .passed header { background: #009e7322; }
        .doubtful { border: 2px dashed #e69f00; } .doubtful header { background: #e69f0033; }
        .failed { border: 5px solid #b3261e; } .failed header { background: #b3261e; color: #fff; }
        .failed header { print-color-adjust: exact; } .failed .key i { outline: 1px solid #fff; }
        .failure, .doubt { font-weight: bold; }
        .failure { list-style: "✗ "; } .doubt { list-style: "? "; }
        .charts { display: grid; gap: 1.5em; }
        .charts { grid-template-columns: repeat(auto-fill, minmax(min(100%, 480px), 1fr)); }
        figure { margin: 0; } figcaption { font-size: .85em; opacity: .8; }
        svg text { font-size: 12px; fill: CanvasText; }
        .grid { stroke: var(--rule); }
        polyline { fill: none; stroke: var(--run); stroke-width: 2; stroke-linejoin: round; }
        polygon { fill: var(--run); opacity: .18; }
        @media (prefers-color-scheme: dark) { .charts g, .key i { filter: brightness(1.35); } }
        .dashed { stroke-dasharray: 5 4; }
        circle { fill: var(--run); stroke: var(--run); stroke-width: 1.5; } .hollow { fill: Canvas; }
        .key i { display: inline-block; width: .8em; height: .8em; margin-right: .4em; }
        .key i { background: var(--run); }
        .legend { position: sticky; top: 0; z-index: 1; margin: 0 0 .6em; padding: .4em 0; }
        .legend { background: Canvas; overflow-wrap: anywhere; }
        .legend .key { margin-right: 1.5em; }
        .run0 { --run: #0072b2; } .run1 { --run: #d55e00; } .run2 { --run: #009e73; }
        .run3 { --run: #cc79a7; } .run4 { --run: #e69f00; } .run5 { --run: #56b4e9; }
        .run6 { --run: #f0e442; } .run7 { --run: #888; }
        """
}
