internal import AdminViews
import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
internal import KafkaProtocol
internal import Mirror
import RecordFormat
internal import TextFormats

/// The output of `dmq mirror`. Its JSON is that of the REST interface.
struct MirrorReport {
    let output: Output
    let isJSON: Bool

    private func number(_ value: Int64) -> String { value < 0 ? "?" : "\(value)" }

    private func seconds(_ milliseconds: Int64) -> String {
        milliseconds < 0 ? "?" : "\(milliseconds / 1000).\(milliseconds % 1000 / 100) s"
    }

    /// - Parameter textCount: the columns before the numbers.
    private func table(_ titles: [String], textCount: Int, _ rows: [[String]]) throws {
        if rows.isEmpty { return }
        var table = TextTable(columns: titles.enumerated().map { ($1, $0 < textCount ? .left : .right) })
        for row in rows { table.append(row) }
        try output.write(Array(table.shown.utf8))
    }

    func list(_ mirrors: [MirrorStatus]) throws {
        if isJSON {
            for mirror in mirrors { try output.json(mirror.write) }
            return
        }
        let rows = mirrors.map { mirror -> [String] in
            [
                mirror.name, mirror.source, mirror.state, "\(mirror.topics.count)", number(mirror.lagRecords),
                seconds(mirror.lagMilliseconds), "\(mirror.problems.count)",
            ]
        }
        try table(["mirror", "source", "state", "topics", "lag", "behind", "problems"], textCount: 3, rows)
    }

    func describe(_ status: MirrorStatus, allPartitions: Bool) throws {
        if isJSON { return try output.json(status.write) }
        try output.line("mirror \(status.name): \(status.state)")
        for option in status.options { try output.line("  \(option.name): \(option.value)") }
        if status.groupLagMilliseconds >= 0 {
            let age = seconds(status.groupLagMilliseconds)
            try output.line(
                "  offsets of \(counted(status.groupCount, "group")), compared \(age) ago"
            )
        }
        let rows = status.topics.map { topic -> [String] in
            [
                topic.name, topic.stage, "\(topic.partitionCount)", "\(topic.stoppedCount)",
                number(topic.lagRecords), seconds(topic.lagMilliseconds),
            ]
        }
        try table(["topic", "stage", "partitions", "stopped", "lag", "behind"], textCount: 2, rows)
        if allPartitions { try partitions(status) }
        try remarks(status)
    }

    private func remarks(_ status: MirrorStatus) throws {
        for (title, lines) in [
            ("problem", status.problems), ("waiting", status.blockers), ("note", status.notes),
        ] {
            for line in lines { try output.line("\(title): \(line)") }
        }
    }

    private func partitions(_ status: MirrorStatus) throws {
        var rows: [[String]] = []
        for topic in status.topics {
            for part in topic.partitions {
                rows.append([
                    "\(topic.name)-\(part.partitionIndex)", part.state, number(part.endOffset.rawValue),
                    number(part.sourceEndOffset.rawValue),
                    number(part.lagRecords), seconds(part.lagMilliseconds), "\(part.openTransactions)",
                ])
            }
        }
        try table(
            ["partition", "state", "end", "source end", "lag", "behind", "open transactions"], textCount: 2,
            rows)
    }

    /// Both ends of each partition after a promotion or failover, or before one.
    func ends(_ status: MirrorStatus, isFailover: Bool, isDryRun: Bool) throws {
        if isJSON { return try output.json(status.write) }
        try partitions(status)
        try remarks(status)
        let all = status.topics.flatMap(\.partitions)
        let missing: Int64 = all.reduce(0) { $0.addingSaturated(max($1.lagRecords, 0)) }
        let open = counted(all.count { $0.openTransactions > 0 }, "partition")
        if isFailover {
            let age = seconds(all.map(\.lagMilliseconds).max() ?? 0)
            let unknown = all.count { $0.lagRecords < 0 || $0.state == MirrorPartitionState.stopped.rawValue }
            let loss =
                unknown > 0
                ? "any number of records; the source's end is unknown in \(counted(unknown, "partition"))"
                : "at least \(counted(missing, "record")); the copy was behind by up to \(age)"
            try output.line("may be lost: \(loss)")
            try output.line("open transactions \(isDryRun ? "would be" : "were") aborted in \(open)")
        } else if isDryRun {
            try output.line(
                "a promotion would wait for \(counted(missing, "record")), and for transactions in \(open)")
        }
        try output.line(
            "\(counted(status.topics.count, "topic")) \(isDryRun ? "would become" : "now") writable")
    }

    func cut(_ cut: MirrorReversal.Cut) throws {
        if isJSON {
            try output.json { json in
                json.field("topic", cut.partition.topic)
                json.field("partition", cut.partition.partition)
                json.field("startOffset", cut.offsets.lowerBound.rawValue)
                json.field("endOffset", cut.offsets.upperBound.rawValue)
                json.field("path", cut.path)
            }
        } else {
            let fate = cut.path.map { "are saved in \($0)" } ?? "would be saved and cut off"
            try output.line(
                "\(cut.partition): offsets \(cut.offsets.lowerBound) to \(cut.offsets.upperBound - 1) \(fate)"
            )
        }
        try output.flush()
    }
}
