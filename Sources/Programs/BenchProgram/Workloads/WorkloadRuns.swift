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
    private static let kafkaSynced = ["--topic-config", "flush.messages=1"]
    /// The runs of Kafka's warm-up, of which a disk holds one at a time. The JVM compiles what it has run
    /// often, so a light load is raised at first. The last run lets it settle on the measured one.
    private static let warmUps = [
        (speed: 5, isSynced: false), (speed: 5, isSynced: true), (speed: 1, isSynced: false),
    ]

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
            sides.references = [
                Reference(name: "Kafka", run: side("kafka") { kafka }),
                Reference(name: "Kafka, synced", run: side("kafka-synced", Self.kafkaSynced) { kafka }),
            ]
        }
        return sides
    }

    /// Its nodes serve all runs, because a JVM is slow until it has compiled what the workload needs.
    private func startKafka(_ installation: KafkaInstallation) throws -> TestedCluster {
        var plan = plan
        plan.program = .kafka(installation)
        // By default Kafka deletes nothing in its first 30 seconds, and each file a minute late. Without any
        // delay it would look for files a thousand times a second.
        plan.settings = ["log.initial.task.delay.ms=0", "log.segment.delete.delay.ms=1000"] + plan.settings
        let kafka = try plan.start()
        let time = options.suite.isSmoke ? options.duration : KafkaInstallation.warmUp / Self.warmUps.count
        for (speed, isSynced) in Self.warmUps.suffix(options.suite.isSmoke ? 1 : Self.warmUps.count) {
            let more = ["--warm-up", "0s", "--duration", time.asOption] + (isSynced ? Self.kafkaSynced : [])
            _ = try run(more, speed: speed, on: kafka) { try $0.measure() }
        }
        return kafka
    }

    /// Leaves no dirty pages and no deletions that would disturb the next run.
    /// - Parameter speed: multiplies the workload's rate.
    private func run(
        _ more: [String], speed: Int = 1, on cluster: TestedCluster, _ body: (GeneratedLoad) throws -> Sample
    )
        throws -> Sample
    {
        try cluster.syncFileSystems()
        var load = try BenchmarkLoad(workload: arguments + cluster.access(isSecure: plan.hasTLS) + more)
        load.rate = load.rate.map { $0 * speed }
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
