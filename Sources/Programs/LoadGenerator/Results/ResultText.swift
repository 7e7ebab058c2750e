import Base
internal import CommandLineKit
internal import TextFormats

/// A result for the terminal.
struct ResultText {
    private static let width = 110

    private let result: LoadResult
    private var lines: [String] = []

    init(_ result: LoadResult) {
        self.result = result
        lines = [result.name]
        addSettings()
        if let limit = result.limit { addSteps(limit) }
        addFlows()
        let measurement = result.measurement
        add("client CPU", text(measurement.client))
        if let broker = measurement.broker { add("broker CPU", text(broker)) }
        if let check = result.check { add("check", check.text) }
        if measurement.failureCount > 0 {
            add("FAILED", "\(measurement.failureCount) times, first: \(measurement.firstError ?? "unknown")")
        }
        for note in result.allNotes { add("note", note) }
    }

    /// Names come from files and brokers.
    var text: String { lines.map { escapingControls($0) + "\n" }.joined() }

    private mutating func add(_ name: String, _ text: String) {
        lines.append("  " + name + String(repeating: " ", count: max(1, 12 - name.count)) + text)
    }

    private mutating func addSettings() {
        var line = ""
        for (name, value) in result.settings {
            let entry = "\(name) \(value)"
            if !line.isEmpty, line.count + entry.count + 5 > Self.width {
                lines.append("  \(exchange(&line, with: "")),")
            }
            line += line.isEmpty ? entry : ", \(entry)"
        }
        lines.append("  " + line)
    }

    private mutating func addSteps(_ limit: FoundLimit) {
        var table = TextTable(columns: [
            ("records/s", .right), ("MB/s", .right), ("p50", .right), ("p99", .right), ("p99.9", .right),
            ("", .left),
        ])
        for step in limit.curve {
            let latencies = step.latencies.map { DurationText.format(nanoseconds: $0) }
            table.append(
                [grouped(step.rate), threeDigits(step.megabytesPerSecond)] + latencies + [
                    step.fault ?? "lasts"
                ])
        }
        lines += table.lines.map { "  " + $0 }
        add("limit", limit.text)
    }

    private mutating func addFlows() {
        let measurement = result.measurement
        for case (let name, let flow?) in [("written", measurement.written), ("read", measurement.read)] {
            add(
                name,
                "\(grouped(flow.recordsPerSecond)) records/s, \(threeDigits(flow.megabytesPerSecond)) MB/s: "
                    + "\(grouped(flow.recordCount)) records, "
                    + "\(ByteCountText.format(Int64(flow.byteCount))) in "
                    + "\(DecimalText.format(flow.seconds, fractionDigits: 2)) s")
        }
        if let batches = measurement.batchText { add("batches", batches) }
        for (name, flow) in [("ack", measurement.written), ("end to end", measurement.read)] {
            guard let latency = flow?.latency, latency.count > 0 else { continue }
            let values = Measurement.percents.map {
                "\($0.name) \(DurationText.format(nanoseconds: latency.percentile($0.percent)))"
            }
            add(name, values.joined(separator: ", "))
        }
        if let backlog = measurement.backlog { add("backlog", backlog.text) }
    }

    private func text(_ time: ProcessorTime) -> String {
        var text = "\(threeDigits(time.user)) s user, \(threeDigits(time.system)) s system"
        if let cost = result.measurement.secondsPerGigabyte(time) { text += ", \(threeDigits(cost)) s/GB" }
        let seconds = result.measurement.seconds
        return seconds > 0 ? text + ", \(threeDigits(time.total / seconds)) cores" : text
    }
}

// The texts that the terminal and the report share.

func threeDigits(_ value: Double) -> String { DecimalText.format(value, significantDigits: 3) }
func grouped(_ value: Int) -> String { DecimalText.grouped(Int64(value)) }
func grouped(_ value: Double) -> String { DecimalText.grouped(Int64(min(value, 1e18).rounded())) }

extension LoadResult {
    static let interruptionNote = "the run was interrupted"

    var allNotes: [String] {
        let clocks = clockErrorNanoseconds.map {
            "the clocks of two machines may put an end-to-end latency off by "
                + DurationText.format(nanoseconds: $0)
        }
        return (isInterrupted ? [Self.interruptionNote] : []) + notes + (clocks.map { [$0] } ?? [])
    }
}

extension LoadResult.Check {
    var text: String {
        (entries + unchecked).map { name, count in
            count.map { "\(grouped($0)) \(name)" } ?? "\(name): not checked"
        }
        .joined(separator: ", ")
    }
}

extension Measurement {
    var batchText: String? {
        guard let written, let compressionRatio, written.batchCount > 0 else { return nil }
        return "\(threeDigits(Double(written.recordCount) / Double(written.batchCount))) records and "
            + "\(ByteCountText.format(Int64(written.batchByteCount / written.batchCount))) each, "
            + "compression ratio \(DecimalText.format(compressionRatio, fractionDigits: 2))"
    }
}

extension Measurement.Backlog {
    var text: String {
        guard let built = builtNanoseconds else { return "not complete" }
        let drain = drainedNanoseconds.map {
            "drained in \(DurationText.format(nanoseconds: $0.subtractingSaturated(built)))"
        }
        return "built in \(DurationText.format(nanoseconds: built)), \(drain ?? "not drained")"
    }
}
