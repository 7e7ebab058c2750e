import LoadGenerator
import LogStorage
import SystemIO

/// The runs of one workload on dmq, on its baseline and on Kafka. dmq gets new nodes for each run.
struct WorkloadRuns {
    let options: BrokerOptions
    /// Those of `dmq-bench run`, with the workload's name.
    let arguments: [String]
    /// Its --duration and --warm-up, which Kafka's warm-up replaces.
    let times: [String]
    var plan: ClusterPlan

    /// The topics and groups of a run begin with it.
    static let prefix = "workload"
    /// Kafka's warm-up has so many runs, so that a disk need not hold all of it.
    private static let warmUpRunCount = 3

    init(
        _ options: BrokerOptions, nodeCount: Int, settings: [String] = [], arguments: [String],
        times: [String]
    ) {
        (self.options, self.times) = (options, times)
        self.arguments = arguments + ["--replicas", "\(nodeCount)", "--prefix", Self.prefix]
        plan = options.with(\.durability, .synced).nodes(count: nodeCount)
        plan.settings =
            ["group.initial.rebalance.delay.ms=0"] + settings + plan.settings + options.keyed.laneSettings
        (plan.hasTLS, plan.disk) = (options.workload.hasTLS, options.keyed.plannedDisk)
    }

    var baselineName: String { options.keyed.baselineServer == nil ? "page cache" : "other" }

    var settings: [Setting] {
        let volume: [Setting] =
            switch plan.disk {
            case .real: []
            case .limited(_, let fileSystem): [("volume", fileSystem)]
            case .model: [("volume", "model")]
            }
        return [("disk", options.keyed.disk.rawValue)] + volume + options.shown(.set)
    }

    /// - Parameter measure: gets a load that has warmed up.
    func sides(measure: @escaping (GeneratedLoad) throws -> Sample) throws -> Sides {
        /// - Parameter name: of its result files.
        func side(_ name: String, _ more: [String] = [], on nodes: @escaping () throws -> TestedCluster)
            -> () throws -> Sample
        {
            var round = 0
            return {
                round += 1
                do {
                    return try run(times + more, on: try nodes()) { load in
                        let sample = Result { try measure(load) }
                        try save(load.result, as: "\(name)-\(round).json")
                        return try sample.get()
                    }
                } catch BenchmarkError.wrongResult(let reason) {
                    throw BenchmarkError.wrongResult("with \(name): \(reason)")
                }
            }
        }
        var baseline = plan
        if let other = options.keyed.baselineServer {
            baseline.server = other
        } else {
            baseline.durability = .pageCache
        }
        let baselineFile = options.keyed.baselineServer == nil ? "dmq-page-cache" : "other"
        var sides = Sides(ours: side("dmq", on: plan.start), baseline: side(baselineFile, on: baseline.start))
        if let kafka = try options.keyed.kafka.map(startKafka) {
            let synced = ["--topic-config", "flush.messages=1"]
            sides.references = [
                Reference(name: "Kafka", run: side("kafka") { kafka }),
                Reference(name: "Kafka, synced", run: side("kafka-synced", synced) { kafka }),
            ]
        }
        return sides
    }

    /// Its nodes serve all runs, because a JVM is slow until it has compiled what the workload needs.
    private func startKafka(_ installation: KafkaInstallation) throws -> TestedCluster {
        var plan = plan
        plan.program = .kafka(installation)
        // By default Kafka deletes nothing in its first 30 seconds, and each file a minute late.
        plan.settings = ["log.initial.task.delay.ms=0", "log.segment.delete.delay.ms=0"] + plan.settings
        let kafka = try plan.start()
        let time = options.suite.isSmoke ? options.duration : KafkaInstallation.warmUp / Self.warmUpRunCount
        for _ in 0..<(options.suite.isSmoke ? 1 : Self.warmUpRunCount) {
            _ = try run(["--warm-up", "0s", "--duration", time.asOption], on: kafka) { try $0.measure() }
        }
        return kafka
    }

    /// Leaves no dirty pages and no deletions that would disturb the next run.
    private func run(_ more: [String], on cluster: TestedCluster, _ body: (GeneratedLoad) throws -> Sample)
        throws -> Sample
    {
        try cluster.syncFileSystems()
        let load = try TrafficOptions(workload: arguments + cluster.access(isSecure: plan.hasTLS) + more)
        let sample = try GeneratedLoad.run(load, on: cluster, body)
        if cluster.speaksDMQ { return sample }
        cluster.timeoutNanoseconds = 600_000_000_000
        try cluster.poll(for: "the deletion of the topics") {
            try (0..<cluster.count).allSatisfy { try cluster.logPaths(of: $0, prefix: Self.prefix).isEmpty }
        }
        try cluster.syncFileSystems()
        try cluster.trimVolumes()
        return sample
    }

    private func save(_ result: LoadResult?, as name: String) throws {
        guard let result, let folder = options.workload.resultFolder else { return }
        try result.save(to: "\(folder)/\(name)")
    }
}

extension Duration {
    /// As the generator's options take it.
    var asOption: String { "\(nanoseconds / 1000)us" }
}
