internal import CommandLineKit
internal import TextFormats

/// `dmq-bench broker idle-fetches`: the server's CPU time for a fetch of many partitions of which one gets a
/// record, with and without a session.
struct IdleFetchCommand {
    private let options: BrokerOptions

    init(_ options: BrokerOptions) { self.options = options }

    func run() throws {
        let (partitionCount, requestCount) = options.suite.isSmoke ? (20, 50) : (1000, 5000)
        let server = try options.nodes().start()
        let requests = try RequestSeries(
            "benchmark-idle-fetches", partitionCount: partitionCount, valueByteCount: 100, recordCount: 1,
            on: server)
        func microseconds(_ request: () throws -> Void) throws -> Double {
            // The first record of a partition opens its files.
            for _ in 0..<partitionCount { try request() }
            let sample = try server.measured { _ in for _ in 0..<requestCount { try request() } }
            return sample.cpuNanoseconds / 1000 / Double(requestCount)
        }
        let without = try microseconds(requests.follow)
        let within = try microseconds(requests.followInSession)
        let produce = try microseconds(requests.produceToNext)
        try server.stop(0)
        show([
            ("produce and fetch without a session, µs", "withoutSessionMicroseconds", without),
            ("produce and fetch in a session, µs", "inSessionMicroseconds", within),
            ("produce alone, µs", "produceMicroseconds", produce),
            ("ratio", "ratio", without / max(within, 1)),
            ("ratio of the fetches alone", "fetchRatio", (without - produce) / max(within - produce, 1)),
        ])
    }

    private func show(_ rows: [(title: String, key: String, value: Double)]) {
        if options.suite.writesJSON {
            return printJSON { json in for row in rows { json.field(row.key, row.value) } }
        }
        var table = TextTable(columns: [("CPU time for a record", .left), ("value", .right)])
        for row in rows { table.append([row.title, DecimalText.format(row.value, fractionDigits: 1)]) }
        print(table.lines.joined(separator: "\n"))
    }
}
