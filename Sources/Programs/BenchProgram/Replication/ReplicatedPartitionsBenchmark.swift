import Base
import CBaseline
internal import TextFormats

/// Many partitions with replicas on three nodes, beside few: what they cost while nothing happens, and how
/// long it takes until other nodes lead them when their leader is killed.
final class ReplicatedPartitionsBenchmark: ReplicationBenchmark, Benchmark {
    private struct Idle {
        let cluster: TestedCluster
        let creationNanoseconds: UInt64
    }

    private var many: Idle?
    private var few: Idle?

    var title: String { "replication, \(options.replicatedPartitionCount) partitions without traffic" }

    override var baselineName: String { "\(options.partitionCount)" }

    override var settings: [(name: String, value: String)] {
        [
            ("nodes", "\(Self.nodeCount)"),
            ("idle", DurationText.format(nanoseconds: options.durationNanoseconds)),
        ] + options.settings.map { ("set", $0) }
    }

    init(_ options: BrokerOptions, _ directory: WorkDirectory) {
        super.init(
            options, directory,
            targets: [
                Target(.coreShare, .atMost(1)), Target(.takeover, .atMost(2000)),
                Target(.takeoverOfController, .atMost(2000)),
            ])
    }

    var metrics: [Metric] { [.creation, .coreShare, .memory, .takeover, .takeoverOfController] }

    func prepare() throws {
        many = try prepare("many", partitionCount: options.replicatedPartitionCount)
        few = try prepare("few", partitionCount: options.partitionCount)
    }

    private func prepare(_ name: String, partitionCount: Int) throws -> Idle {
        let cluster = try TestedCluster(nodeCount: Self.nodeCount, options, directory, named: name)
        let start = dmq_nanoseconds()
        try cluster.makeTopic(ClusterLoad.topic, partitionCount: partitionCount)
        return Idle(cluster: cluster, creationNanoseconds: dmq_nanoseconds() - start)
    }

    func run() throws -> Sample { try measure(many) }

    func runBaseline() throws -> Sample { try measure(few) }

    private func measure(_ idle: Idle?) throws -> Sample {
        guard let idle else { return Sample() }
        let cluster = idle.cluster
        // What the last start leaves to be done.
        dmq_nap(options.durationNanoseconds / 10)
        var sample = Sample.measured(.children(cluster.children)) { _ in dmq_nap(options.durationNanoseconds)
        }
        sample.residentByteCount = cluster.residentByteCount
        sample.creationNanoseconds = idle.creationNanoseconds
        let controller = try cluster.activeController()
        sample.takeoverNanoseconds = try takeOver((controller + 1) % cluster.count, of: cluster)
        sample.controllerTakeoverNanoseconds = try takeOver(cluster.activeController(), of: cluster)
        return sample
    }

    /// Kills a node, which is to come back afterwards.
    /// - Returns: how long it took until others led all of its partitions.
    private func takeOver(_ node: Int, of cluster: TestedCluster) throws -> UInt64 {
        let start = dmq_nanoseconds()
        cluster.kill(node)
        try cluster.awaitOtherLeaders(than: node, of: ClusterLoad.topic)
        let time = dmq_nanoseconds() - start
        try cluster.start([node])
        try cluster.restoreLeaders(of: ClusterLoad.topic)
        return time
    }

    func finish() throws {
        many = nil
        few = nil
    }
}
