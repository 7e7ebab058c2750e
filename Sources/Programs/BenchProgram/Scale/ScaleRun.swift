import CBaseline
import KafkaProtocol

/// Takes a new cluster through the steps of `dmq-bench scale` at one size.
final class ScaleRun {
    private let load: any ScaleLoad
    private let cluster: TestedCluster
    private let bystander: Bystander
    private var total = ScaleFigures()
    /// The metrics of each running node after the last step.
    private var metrics: [Int: MetricsPage] = [:]
    private var term = 0.0

    init(_ load: any ScaleLoad, _ plan: ClusterPlan) throws {
        self.load = load
        var plan = plan
        plan.settings += load.settings
        cluster = try plan.start()
        // The questions are large, and their cost counts.
        (cluster.timeoutNanoseconds, cluster.pauseNanoseconds) = (600_000_000_000, 500_000_000)
        bystander = try Bystander(of: cluster)
        _ = try inspectNodes()
    }

    /// Prints a line for each step.
    /// - Returns: the figures of all steps together.
    func run() throws -> ScaleFigures {
        try step("create") { try load.create(in: cluster) }
        try step("list") { try awaitLoad() }
        try step("scrape") { _ = try cluster.page("/metrics", of: 0) }
        try step("commands") { for command in [load.command, ["cluster", "health"]] { try run(command) } }
        try step("console") {
            for route in ["/api/v1/overview", load.route] { _ = try cluster.page(route, of: 0) }
        }
        let victim = try load.victim(in: cluster)
        try step("fail over") {
            cluster.kill(victim)
            try awaitPartitions { $0.leaderID != victim + 1 }
            try awaitLoad()
        }
        try step("recover") { try cluster.start([victim]) }
        try step("rejoin") { try awaitReplicas() }
        try step("stop") { try cluster.stop(victim) }
        try step("start") { try cluster.start([victim]) }
        try step("rejoin") { try awaitReplicas() }
        try step("delete") { try load.delete(in: cluster) }
        print(total.line("all") + "\n")
        return total
    }

    private func run(_ command: [String]) throws {
        try ChildProcess.run([cluster.plan.server] + command + ["-b", cluster.address(of: 0)])
    }

    private func awaitLoad() throws {
        try cluster.wait(for: "all that was created") { try load.isComplete(in: cluster) }
    }

    private func awaitReplicas() throws {
        try awaitPartitions { $0.leaderID > 0 && $0.inSyncReplicasNodes.count == $0.replicaNodes.count }
        try awaitLoad()
    }

    private func awaitPartitions(_ isReady: (MetadataResponse.MetadataResponsePartition) -> Bool) throws {
        try cluster.wait(for: "leaders and replicas") {
            let topics = try cluster.metadata(of: cluster.runningNode, topics: nil).topics
            return topics.allSatisfy { $0.partitions.allSatisfy(isReady) }
        }
    }

    // MARK: Figures

    private func step(_ name: String, _ body: () throws -> Void) throws {
        let (start, cpuBefore) = (dmq_nanoseconds(), cpuNanoseconds)
        try body()
        let (end, cpuAfter) = (dmq_nanoseconds(), cpuNanoseconds)
        var figures = try inspectNodes()
        figures.seconds = Double(end - start) / 1e9
        figures.cpuSeconds = (Double(cpuAfter) - Double(cpuBefore)) / 1e9
        figures.bystanderSeconds = Double(bystander.takeLongestWait()) / 1e9
        total.add(figures)
        print(figures.line(name))
    }

    /// Includes the nodes and commands that have ended.
    private var cpuNanoseconds: UInt64 {
        cluster.children.reduce(dmq_ended_children_time()) { $0 + $1.processorTime.total }
    }

    /// What the nodes hold, and what they have counted since the last call.
    private func inspectNodes() throws -> ScaleFigures {
        var all = ScaleFigures()
        let (earlier, earlierTerm) = (exchange(&metrics, with: [:]), term)
        for node in 0..<cluster.count {
            guard let child = cluster.child(of: node) else { continue }
            let page = try cluster.metrics(of: node)
            metrics[node] = page
            let start = "dmq_start_time_seconds"
            let before = earlier[node]?.sum(start) == page.sum(start) ? earlier[node] : nil
            func growth(_ name: String) -> Double { page.sum(name) - (before?.sum(name) ?? 0) }
            term = max(term, page.sum("dmq_raft_term"))
            all.add(
                ScaleFigures(
                    memoryByteCount: Double(child.anonymousByteCount),
                    descriptorCount: Double(child.descriptorCount),
                    mappingCount: Double(child.mappingCount),
                    turnSeconds: page.values("dmq_lane_longest_turn_seconds").max() ?? 0,
                    longTurnCount: growth("dmq_lane_long_turns_total"),
                    shrinkCount: growth("dmq_isr_shrinks_total")))
        }
        all.electionCount = term - earlierTerm
        return all
    }
}
