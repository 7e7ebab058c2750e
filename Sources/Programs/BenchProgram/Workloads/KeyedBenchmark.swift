import Base
import CBaseline
import LoadGenerator

extension Benchmark {
    /// The workload `keyed`, whose keys spread small batches over all partitions, with what it asks of the
    /// disk.
    static func keyed(_ points: [KeyedPoint], _ given: BrokerOptions) -> [Benchmark] {
        var disk = given.keyed.plannedDisk
        if given.keyed.allowsModel {
            do {
                _ = try DiskWork.syncNanoseconds(of: disk, in: given.suite.directory)
            } catch {
                dmq_show("dmq-bench: \(error)\ndmq-bench: using --disk model, which only delays syncs\n")
                disk = .model(.cloud)
            }
        }
        return points.map { KeyedBenchmark($0, given, on: disk).benchmark }
    }
}

private struct KeyedBenchmark {
    private let point: KeyedPoint
    private let options: BrokerOptions
    private var runs: WorkloadRuns

    private static let producerCount = 4
    private static let keyCount = 100_000
    private static let lingerMilliseconds = 5
    /// The C program has no rolls or checkpoints to wait for.
    private static let longestReferenceNanoseconds: UInt64 = 3_000_000_000
    private static let syncTime = Metric("sync time of the disk", "us")
    /// By how much the percentiles exceed those of page-cache durability.
    private static let added = [Metric("added to p50", "sync times"), Metric("added to p99", "sync times")]

    init(_ point: KeyedPoint, _ options: BrokerOptions, on disk: ClusterPlan.Disk) {
        (self.point, self.options) = (point, options)
        let changes = [
            "partitionsPerTopic=\(point.partitionCount)", "messageSize=\(options.recordByteCount)",
            "keyCount=\(Self.keyCount)", "producersPerTopic=\(Self.producerCount)",
            "consumerPerSubscription=\(options.keyed.consumerCount)",
            "producerRate=\(point.rate.map { "\($0)" } ?? "unlimited")",
        ]
        var properties = ["batch.size=\(point.batchByteCount)", "linger.ms=\(Self.lingerMilliseconds)"]
        // A smoke run would take seconds to empty full buffers.
        if options.suite.isSmoke { properties.append("buffer.memory=\(1 << 20)") }
        let times = ["--duration", options.duration.asOption, "--warm-up", options.warmUp.asOption]
        runs = WorkloadRuns(
            options, nodeCount: point.nodeCount,
            settings: LogUpkeep.settings(
                partitionCount: point.partitionCount, runNanoseconds: options.durationNanoseconds,
                hasConsumers: options.keyed.consumerCount > 0),
            arguments: ["keyed"] + changes.flatMap { ["--set", $0] }
                + properties.flatMap { ["-X", $0] }, times: times)
        runs.plan.disk = disk
    }

    var benchmark: Benchmark {
        let title =
            "broker, keyed, \(point.nodeCount) \(point.nodeCount == 1 ? "node" : "nodes"), "
            + "\(point.partitionCount) partitions, "
            + (point.rate.map { "\($0) records a second" } ?? "unlimited")
            + (point.batchByteCount <= options.recordByteCount ? ", single records" : "")
        let metrics: [[Metric]] = [
            Metric.acknowledged, [.worstLatency],
            point.rate == nil ? [.worstRecords] : [Self.syncTime] + Self.added,
            Metric.endToEnd, [.throughput, .records, .processorTime, .timePerBatch, .recordsPerBatch],
            [.brokerCoreShare, .clientCoreShare, .memory], DiskWork.metrics, LogUpkeep.metrics,
        ]
        return Benchmark(
            title: title, baselineName: runs.baselineName, settings: settings,
            metrics: metrics.flatMap(\.self),
            targets: isBesidePageCache ? targets : [], prepare: sides)
    }

    private var isBesidePageCache: Bool { options.keyed.baselineServer == nil }

    private var settings: [Setting] {
        let load: [Setting] = [
            ("nodes", "\(point.nodeCount)"), ("partitions", "\(point.partitionCount)"),
            ("rate", point.rate.map { "\($0)" } ?? "unlimited"),
            ("record", options.recordByteCount.asBytes), ("batch", point.batchByteCount.asBytes),
            ("linger", "\(Self.lingerMilliseconds) ms"), ("producers", "\(Self.producerCount)"),
        ]
        let nodes: [Setting] = [
            ("lanes", options.keyed.laneCount.map { "\($0)" } ?? "default"),
            ("consumers", "\(options.keyed.consumerCount)"),
        ]
        return load + options.shown(.runTime) + nodes + runs.settings
    }

    private var targets: [Target] {
        if point.rate != nil {
            return [
                Target(Metric.acknowledged[0], .ratioAtMost(1.5)),
                Target(Metric.acknowledged[1], .ratioAtMost(3)),
            ]
        }
        // With few partitions batches are full, and the disk's bandwidth decides.
        return point.partitionCount < 100 ? [] : [Target(.throughput, .ratioAtLeast(0.8))]
    }

    private func sides() throws -> Sides {
        var sides = try runs.sides { load in
            let logs = try load.cluster.logPaths(of: 0, prefix: WorkloadRuns.prefix)
            return try LogUpkeep.counted(in: [load.cluster.dataPath(of: 0)] + logs) {
                try DiskWork.counted(of: load.cluster) { try load.measure() }
            }
        }
        if isBesidePageCache { addSyncTimes(to: &sides) }
        // The C program has one real disk and a fixed rate.
        if sides.references.isEmpty, point.nodeCount == 1, options.keyed.disk == .real, let rate = point.rate
        {
            sides.references =
                ScatteredAppends(
                    fileCount: point.partitionCount, recordByteCount: options.recordByteCount, rate: rate,
                    durationNanoseconds: min(options.durationNanoseconds, Self.longestReferenceNanoseconds),
                    parent: options.suite.directory
                ).references
        }
        return sides
    }

    private func addSyncTimes(to sides: inout Sides) {
        // The baseline runs first in each round.
        var cached = Sample()
        sides.baseline = { [run = sides.baseline] in
            cached = try run()
            return cached
        }
        sides.ours = { [run = sides.ours] in
            let syncTime = Double(
                try DiskWork.syncNanoseconds(of: runs.plan.disk, in: options.suite.directory))
            var sample = try run()
            sample[Self.syncTime] = syncTime / 1000
            for (added, latency) in zip(Self.added, Metric.acknowledged) {
                sample[added] = ((sample[latency] ?? 0) - (cached[latency] ?? 0)) * 1000 / max(syncTime, 1)
            }
            return sample
        }
    }
}
