import CBaseline
import LoadGenerator
import LogStorage
internal import ObjectStore
import SystemIO

/// The benchmarks of `dmq-bench broker tiering`.
enum TieringPart: String, CaseIterable {
    case upload, backfill, latency, replica, segments

    func benchmark(_ options: BrokerOptions) -> Benchmark {
        switch self {
        case .upload: .upload(options)
        case .backfill: .download(options)
        case .latency: .remoteBackfill(options.with(\.durability, .synced))
        case .replica: .newReplica(options)
        case .segments: .manySegments(options)
        }
    }
}

extension Benchmark {
    /// A broker that uploads a topic, beside plain uploads of the same files, one after the other.
    fileprivate static func upload(_ options: BrokerOptions) -> Benchmark {
        func ours() throws -> Sample {
            let site = try TieredSite(options)
            try site.load().fill(site.options.batchCount)
            var sample = try site.cluster.measured { _ in try site.upload() }
            site.cluster.kill(0)
            sample.byteCount = try site.store.listAll(prefix: "segments/").reduce(0) {
                $0 + UInt64($1.byteCount)
            }
            return sample
        }
        func plain() throws -> Sample {
            let site = try TieredSite(options)
            let load = try site.load()
            try load.fill(site.options.batchCount)
            try site.cluster.stop(0)
            let segments = try load.openSegments()
            return try Sample.measured(.process) { sample in
                for (number, file) in segments.enumerated() {
                    let byteCount = try file.byteCount()
                    try site.store.put("\(number)", [.file(file, 0..<byteCount)]) { _ in true }
                    sample.byteCount += UInt64(byteCount)
                }
            }
        }
        return Benchmark(
            title: "tiered storage, upload", baselineName: "plain", settings: options.tieringSettings,
            metrics: [.throughput, .processorTime], targets: [Target(.processorTime, .atMost(1.5))]
        ) { Sides(ours: ours, baseline: plain) }
    }

    /// A consumer of remote records, beside a plain download of their objects into memory, one GET each.
    fileprivate static func download(_ options: BrokerOptions) -> Benchmark {
        let firstRecord = Metric("first record", "ms")
        func ours(_ site: TieredSite) throws -> Sample {
            // Empties the cache.
            try site.cluster.stop(0)
            try site.cluster.start([0])
            return try site.cluster.measured { ($0.byteCount, $0[firstRecord]) = try site.consume() }
        }
        func plain(_ store: any ObjectStore) throws -> Sample {
            let objects = try store.listAll(prefix: "segments/")
            guard let largest = objects.map(\.byteCount).max() else {
                throw BenchmarkError.wrongResult("no objects")
            }
            // Its first record takes one request for a chunk of the default size.
            let chunkByteCount = 4 << 20
            let buffer = IOBuffer(byteCount: max(Int(largest), chunkByteCount))
            let request = try milliseconds {
                _ = try store.read(objects[0].key, at: 0, into: BufferSlice(buffer, 0..<chunkByteCount))
            }
            return try Sample.measured(.process) { sample in
                sample[firstRecord] = request
                for object in objects {
                    sample.byteCount += UInt64(try store.read(object.key, at: 0, into: BufferSlice(buffer)))
                }
            }
        }
        return Benchmark(
            title: "tiered storage, backfill", baselineName: "plain", settings: options.tieringSettings,
            metrics: [.throughput, firstRecord, .processorTime, .memory],
            targets: [Target(.throughput, .ratioAtLeast(0.8)), Target(firstRecord, .ratioAtMost(3))]
        ) {
            let site = try TieredSite.evicted(options)
            return Sides(ours: { try ours(site) }, baseline: { try plain(site.store) })
        }
    }

    /// A producer with and without a consumer of remote records.
    fileprivate static func remoteBackfill(_ options: BrokerOptions) -> Benchmark {
        Benchmark(
            title: "tiered storage, \(options.rate) records a second beside a backfill",
            baselineName: "alone",
            settings: options.tieringSettings, metrics: Metric.acknowledged + [.backfill, .brokerCoreShare],
            targets: [Target(Metric.acknowledged[1], .ratioAtMost(2))]
        ) {
            let site = try TieredSite.evicted(options)
            return Sides({ try site.consume(until: $0).byteCount }, beside: nil) {
                try options.measureLiveTraffic(on: site.cluster, backfill: $0)
            }
        }
    }

    /// The time until a new replica of a tiered partition is in sync, beside a partition that has only the
    /// tail.
    fileprivate static func newReplica(_ options: BrokerOptions) -> Benchmark {
        // Less than a segment, so that it is not uploaded.
        let tailByteCount = 48 << 20
        func site(isTiered: Bool) throws -> TieredSite {
            let site = try TieredSite(options, nodeCount: 2)
            let load = try site.load()
            try site.assign([1])
            if isTiered {
                try load.fill(site.options.batchCount)
                try site.upload()
            }
            try load.fill(min(site.options.batchCount, tailByteCount / options.batchByteCount))
            return site
        }
        return Benchmark(
            title: "tiered storage, new replica", baselineName: "tail", settings: options.tieringSettings,
            metrics: [.elapsed, .totalTime], targets: [Target(.elapsed, .ratioAtMost(1.5))]
        ) {
            Sides(try site(isTiered: true), beside: try site(isTiered: false)) { site in
                let sample = try site.cluster.measured { _ in try site.assign([1, 2]) }
                try site.assign([1])
                return sample
            }
        }
    }

    /// The start of a broker with many remote segments, beside that with one.
    fileprivate static func manySegments(_ options: BrokerOptions) -> Benchmark {
        let perSegment = Metric("memory per segment", "bytes")
        let segmentCount = options.suite.isSmoke ? 100 : 100_000
        return Benchmark(
            title: "tiered storage, start with \(segmentCount) segments", baselineName: "one",
            settings: [options.tieringSettings[0]], metrics: [.start, .memory, perSegment],
            targets: [Target(perSegment, .atMost(200))]
        ) {
            let sites = try [1, segmentCount].map { (count: $0, site: try TieredSite.restored($0, options)) }
            // That of the baseline, which runs first in each round.
            var leastByteCount = 0.0
            return Sides(sites[1], beside: sites[0]) { count, site in
                try site.cluster.start([0])
                try site.awaitSegments(count)
                // A new leader publishes its manifest and sweeps, which takes memory for a moment.
                var sample = site.cluster.measured { _ in dmq_nap(options.warmUp.nanoseconds) }
                sample[.start] = site.cluster.startMilliseconds
                let byteCount = Double(site.cluster.residentByteCount)
                if count == 1 {
                    leastByteCount = byteCount
                } else {
                    sample[perSegment] = max(0, byteCount - leastByteCount) / Double(count)
                }
                try site.cluster.stop(0)
                return sample
            }
        }
    }
}

extension BrokerOptions {
    /// Shows the kind of store, but not its settings, which may be secret.
    fileprivate var tieringSettings: [Setting] {
        let kind = [("s3", "S3"), ("gs", "GCS"), ("az", "Azure")].first { scheme, _ in
            settings.contains { $0.hasPrefix("dmq.remote.storage.url=\(scheme):") }
        }
        return [("store", kind?.1 ?? "folder")] + shown(.stored)
    }
}
