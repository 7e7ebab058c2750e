import CBaseline
internal import CommandLineKit
import SystemIO
internal import TextFormats

/// `dmq-bench broker requests`: what a request costs the server in user space. Other load on the machine
/// changes only the share of the server's timers.
final class RequestCostCommand {
    private struct Shape {
        let name: String
        let valueByteCount: Int
        let recordCount: Int
    }

    private struct Series {
        let cost: CallProfile
        let count: Int
        let nanoseconds: UInt64

        var allocationsPerRequest: Double { Double(cost.allocations) / Double(count) }
    }

    private static let shapes = [
        Shape(name: "1 record", valueByteCount: 100, recordCount: 1),
        Shape(name: "16 KiB", valueByteCount: 1000, recordCount: 16),
        Shape(name: "64 KiB", valueByteCount: 1000, recordCount: 64),
    ]
    private static let warmUpCount = 50
    /// The server's timers go on during a series. The cheapest requests need a longer one for that work to
    /// be negligible.
    private static let cheapestFactor = 10
    private static let repetitionCount = 5

    /// One lane, so that no work is handed from one to another by chance; and epoll, because valgrind does
    /// not know all of io_uring. Plans of the balancer, probes of the disk and samples for the console's
    /// charts would count as requests' work.
    private static let settings = [
        "dmq.lanes=1", "dmq.io.back.end=epoll", "dmq.log.level=error", "dmq.balancer.enable=false",
        "dmq.disk.timeout.ms=3600000", "dmq.http.enabled=false",
    ]
    /// Periodic work that visits all partitions. On a slow machine it would begin during the run, and count
    /// towards the requests of that moment.
    private static let postponedIntervals = [
        "log.flush.offset.checkpoint.interval.ms", "log.flush.start.offset.checkpoint.interval.ms",
        "replica.high.watermark.checkpoint.interval.ms", "log.retention.check.interval.ms",
        "leader.imbalance.check.interval.seconds",
    ]

    private let options: BrokerOptions
    private let requestCount: Int
    private let server: TestedCluster
    private var profileCount = 0

    init(_ options: BrokerOptions) throws {
        self.options = options
        requestCount = options.suite.isSmoke ? 200 : 500
        var plan = options.nodes(.profiled)
        plan.settings = Self.settings + Self.postponedIntervals.map { "\($0)=86400000" } + plan.settings
        server = try plan.start()
    }

    func run() throws {
        var table = TextTable(columns: [
            ("request", .left), ("batch", .left), ("partitions", .right), ("instructions", .right),
            ("allocations", .right), ("retains, releases", .right), ("access checks", .right),
        ])
        for partitionCount in [1, 6] {
            for shape in Self.shapes {
                // Longer than the 15 bytes that a string holds without an allocation, as most names are.
                let topic = "benchmark-requests-\(partitionCount)-\(shape.recordCount)"
                let requests = try RequestSeries(
                    topic, partitionCount: partitionCount, valueByteCount: shape.valueByteCount,
                    recordCount: shape.recordCount, on: server)
                var kinds: [(name: String, request: () throws -> Void)] = [
                    ("produce", requests.produce), ("fetch", requests.fetch),
                ]
                if shape.recordCount == 1 {
                    kinds += [("both", requests.follow), ("both, session", requests.followInSession)]
                }
                let isCheapest = shape.recordCount == 1 && partitionCount == 1
                let count = requestCount * (isCheapest ? Self.cheapestFactor : 1)
                for (name, request) in kinds {
                    // Some kernels evict idle pages within seconds, and after one load from the disk the
                    // server verifies the rest of that segment.
                    for path in try server.segmentPaths(of: topic) { dmq_pin_file(path) }
                    let series = try measure(count: count, request)
                    show(name, shape.name, partitionCount, series, &table)
                }
            }
        }
        if !options.suite.writesJSON { print(table.lines.joined(separator: "\n")) }
    }

    /// A sample of the load, or the growth of the journal, allocates in a burst, and the slower the machine
    /// is, the more bursts fall into a series. So a series that allocates is followed by shorter ones, and
    /// the cheapest counts. What the requests themselves allocate is in all of them.
    private func measure(count: Int, _ request: () throws -> Void) throws -> Series {
        func series(of count: Int) throws -> Series {
            let start = SystemClock().monotonicNanoseconds()
            for _ in 0..<count { try request() }
            let cost = try takeProfile()
            return Series(cost: cost, count: count, nanoseconds: SystemClock().monotonicNanoseconds() - start)
        }
        _ = try series(of: Self.warmUpCount)
        var best = try series(of: count)
        // More than this in the first series shows a burst, which counts references too.
        let quietRate = 50 / Double(count)
        for _ in 0..<Self.repetitionCount where best.allocationsPerRequest > quietRate {
            // Nearly every series meets the timers of one second, whose share must stay small.
            let next = try series(of: count / 2)
            if next.allocationsPerRequest < best.allocationsPerRequest { best = next }
        }
        return best
    }

    /// What the server did since this was called last.
    private func takeProfile() throws -> CallProfile {
        // It reports what it does on the standard error.
        let dump = "callgrind_control --dump \(server.children[0].pid) 2>/dev/null"
        try ChildProcess.run(["sh", "-c", dump])
        profileCount += 1
        return CallProfile(parsing: try server.directory.read("\(server.profilePath).\(profileCount)"))
    }

    private func show(
        _ kind: String, _ batch: String, _ partitionCount: Int, _ series: Series, _ table: inout TextTable
    ) {
        let cost = series.cost
        func each(_ count: Int) -> Double { Double(count) / Double(series.count) }
        if options.suite.writesJSON {
            return printJSON { json in
                json.field("request", kind)
                json.field("batch", batch)
                json.field("partitions", partitionCount)
                json.field("instructions", each(cost.instructions))
                json.field("allocations", each(cost.allocations))
                json.field("references", each(cost.references))
                json.field("accessChecks", each(cost.accessChecks))
                // The counts include what the server's timers did in this time.
                json.field("nanoseconds", each(Int(series.nanoseconds)))
            }
        }
        table.append(
            [kind, batch, "\(partitionCount)", DecimalText.grouped(Int64(each(cost.instructions)))]
                + [cost.allocations, cost.references, cost.accessChecks].map {
                    DecimalText.format(each($0), fractionDigits: 1)
                })
    }
}
