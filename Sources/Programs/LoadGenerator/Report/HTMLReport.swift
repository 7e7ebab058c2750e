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
        let title = labels.joined(separator: " and ")
        let legend: [Markup] = labels.indices.map { label($0) }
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
            \(notes)
            \(differences.isEmpty ? "" : settings("Settings that differ", "differences", differences))
            <h2>Figures</h2>\(table("figures", figures))
            <h2>Charts</h2><p class="legend">\(legend)</p>
            <div class="charts">\(ReportCharts(results: results).all.map(\.markup))</div>
            \(settings(differences.isEmpty ? "Settings" : "Other settings", "settings", same))
            </body></html>

            """
        return page.html
    }

    private func label(_ place: Int) -> Markup {
        "<span class=\"key run\(place)\"><i></i>\(labels[place])</span>"
    }

    private var notes: Markup {
        let items: [Markup] = results.enumerated().flatMap { place, result -> [Markup] in
            var notes = result.allNotes

            let (count, error) = (result.measurement.failureCount, result.measurement.firstError)
            if count > 0 { notes.insert("\(grouped(count)) failures, first: \(error ?? "unknown")", at: 0) }
            return notes.map { "<li>\(label(place)): \($0)</li>" }
        }
        return items.isEmpty ? "" : "<ul id=\"notes\">\(items)</ul>"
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
        #differences, #notes { background: #e69f0022; }
        #notes { padding: .6em 1em .6em 2em; }
        .charts { display: grid; gap: 1.5em; }
        .charts { grid-template-columns: repeat(auto-fill, minmax(min(100%, 480px), 1fr)); }
        figure { margin: 0; } figcaption { font-size: .85em; opacity: .8; }
        svg text { font-size: 12px; fill: CanvasText; }
        .grid { stroke: var(--rule); }
        polyline { fill: none; stroke: var(--run); stroke-width: 2; stroke-linejoin: round; }
        .dashed { stroke-dasharray: 5 4; }
        circle { fill: var(--run); stroke: var(--run); stroke-width: 1.5; } .hollow { fill: Canvas; }
        .key i { display: inline-block; width: .8em; height: .8em; margin-right: .4em; }
        .key i { background: var(--run); }
        .legend .key { margin-right: 1.5em; }
        .run0 { --run: #0072b2; } .run1 { --run: #d55e00; } .run2 { --run: #009e73; }
        .run3 { --run: #cc79a7; } .run4 { --run: #e69f00; } .run5 { --run: #56b4e9; }
        .run6 { --run: #f0e442; } .run7 { --run: #888; }
        """
}
