internal import AdminViews
import Base
internal import ClusterRules
internal import CommandLineKit
internal import CommandSupport
internal import TextFormats

/// The traffic between racks for people: the sum and what it lacks, tables, and the advice.
struct TrafficReport {
    let traffic: ClusterTraffic
    let topicCount: Int

    private var flows: TrafficFlows { traffic.flows }
    private var isSinceStart: Bool { traffic.survey.milliseconds == 0 }

    func write(_ output: Output) throws {
        try output.line(headline)
        for detail in traffic.survey.brokers.compactMap(\.detail) { try output.line("warning: \(detail)") }
        for table in [kinds, routes, topics].compactMap(\.self) {
            try output.write(Array(("\n" + table.shown).utf8))
        }
        let rest = Double(traffic.crossingByteCount(beyond: topicCount))
        let percent = Int((100 * rest / Double(max(flows.total(.crossRack).byteCount, 1))).rounded())
        if percent > 0, topicCount > 0 {
            try output.line("topics that are not listed cause \(percent) % of the traffic between racks")
        }
        for finding in traffic.findings {
            let size = finding.amount.byteCount > 0 ? " (\(text(finding.amount)))" : ""
            try output.line("")
            try output.line("advice: \(finding.message)\(size)")
            try output.line("  \(finding.remedy)")
        }
        if !traffic.unadvisedTopics.isEmpty {
            let names = shortList(traffic.unadvisedTopics, limit: 3)
            try output.line("note: no advice for \(names), whose settings cannot be read")
        }
    }

    private var headline: String {
        let span = DurationText.format(nanoseconds: .nanoseconds(milliseconds: traffic.survey.milliseconds))
        var parts = ["\(text(flows.total(.crossRack))) between racks"]
        let (unknown, bucket) = (flows.total(.unknownRack), flows.sum(.bucket))
        if unknown.byteCount > 0 { parts.append("\(text(unknown)) with an unknown rack") }
        if bucket.byteCount > 0 { parts.append("\(text(bucket)) through the bucket") }
        return (isSinceStart ? "since each broker's start: " : "over \(span): ")
            + parts.joined(separator: ", ")
    }

    private func text(_ amount: TrafficAmount) -> String {
        if isSinceStart { return ByteCountText.format(amount.byteCount) }
        return ByteCountText.format(amount.bytesPerSecond) + "/s"
    }

    /// Nil without rows.
    private func table(
        _ labels: [String], _ figures: [String], _ rows: [(labels: [String], amounts: [TrafficAmount])]
    ) -> TextTable? {
        if rows.isEmpty { return nil }
        var columns: [(String, TextTable.Alignment)] = labels.map { ($0, .left) }
        for title in figures { columns.append((title, .right)) }
        var table = TextTable(columns: columns)
        for row in rows {
            let cells: [String] = row.amounts.map { $0.byteCount > 0 ? text($0) : "-" }
            table.append(row.labels + cells)
        }
        return table
    }

    private var kinds: TextTable? {
        let rows = TrafficKind.direct.map { kind in
            ([kind.rawValue], TrafficReach.allCases.map { flows.sum(kind, $0) })
        }
        return table(["traffic"], ["between racks", "within a rack", "rack unknown"], rows)
    }

    private var routes: TextTable? {
        let rows = flows.routes.filter { $0.reach != .sameRack }.map { route in
            let racks: [String] = [route.source, route.target].map { $0?.text ?? "(unknown)" }
            return (racks, TrafficKind.allCases.map { flows.amount($0, on: route) })
        }
        return table(["from", "to"], TrafficKind.allCases.map(\.rawValue), rows)
    }

    private var topics: TextTable? {
        let rows = traffic.topics.prefix(topicCount).map { topic in
            var amounts = [topic.flows.total(.crossRack)]
            amounts += TrafficKind.direct.map { topic.flows.sum($0, .crossRack) }
            amounts += [topic.flows.sum(.bucket), topic.flows.total(.unknownRack)]
            return ([topic.name], amounts)
        }
        let kinds = TrafficKind.allCases.map(\.rawValue)
        return table(["topic"], ["between racks"] + kinds + ["rack unknown"], rows)
    }
}
