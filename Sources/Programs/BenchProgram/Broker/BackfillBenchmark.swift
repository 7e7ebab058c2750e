import CBaseline
import LoadGenerator
import LogStorage
import SystemIO
internal import TextFormats

/// A producer and a consumer at the end of one topic, with and without a backfill: a consumer that reads
/// another topic from the disk as fast as it can.
final class BackfillBenchmark: ColdBrokerBenchmark, Benchmark {
    private static let latency = Metric.latencies("acknowledged") { $0.operationLatency }

    init(_ options: BrokerOptions, _ directory: WorkDirectory) {
        var options = options
        options.durability = .synced
        super.init(options, directory, targets: [Target(Self.latency[0], .ratioAtMost(3))])
    }

    var title: String { "broker, \(options.rate) records a second beside a backfill" }

    let baselineName = "alone"

    override var settings: [(name: String, value: String)] {
        super.settings + [
            ("answer", ByteCountText.format(Int64(options.fetchByteCount))),
            ("in flight", "\(options.inFlight)"),
            ("run", DurationText.format(nanoseconds: options.durationNanoseconds)),
        ]
    }

    var metrics: [Metric] {
        Self.latency + [.worstLatency] + Metric.latencies("tail consumer") { $0.deliveryLatency }
            + [.worstDeliveryLatency, .backfill, .diskReads, .brokerCoreShare, .clientCoreShare, .memory]
    }

    func run() throws -> Sample { try measure(hasBackfill: true) }

    func runBaseline() throws -> Sample { try measure(hasBackfill: false) }

    private func measure(hasBackfill: Bool) throws -> Sample {
        let loaded = try coldServer()
        let segments = try loaded.openSegments()
        return try BlockingTraffic.run(try liveTraffic(loaded)) { traffic in
            let child = loaded.server.child
            let readBefore = dmq_child_disk_reads(child)
            var backfillByteCount: UInt64 = 0
            var sample = try traffic.measure(.child(child)) {
                if hasBackfill { backfillByteCount = try backfill(loaded, segments) }
            }
            sample.backfillByteCount = backfillByteCount
            if readBefore >= 0 {
                sample.diskReadByteCount = UInt64(max(0, dmq_child_disk_reads(child) - readBefore))
            }
            sample.residentByteCount = loaded.server.residentByteCount
            return sample
        }
    }

    /// Reads the stored topic again and again for the length of a run, each time from the disk.
    /// - Returns: the bytes that were read.
    private func backfill(_ loaded: LoadedServer, _ segments: [any File]) throws -> UInt64 {
        let deadline = dmq_nanoseconds() + options.durationNanoseconds
        var byteCount: UInt64 = 0
        var noLatencies: [UInt64] = []
        while true {
            byteCount += try loaded.fetchAll(until: deadline, latencies: &noLatencies).byteCount
            if dmq_nanoseconds() >= deadline { return byteCount }
            try evict(segments)
        }
    }
}
