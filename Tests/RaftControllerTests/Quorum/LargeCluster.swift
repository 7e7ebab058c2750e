import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import SystemIO
import Testing

@testable import RaftController

/// Three real controllers, and brokers that consist only of their commands.
final class LargeCluster {
    struct Size {
        var brokers: Int32
        var racks: Int32
        var topics: Int
        var partitionsPerTopic: Int
        /// A small cluster has smaller limits, so that it reaches them too.
        var itemsPerTurn = 1000
        var maximumRecordCount = 10_000

        var partitions: Int { topics * partitionsPerTopic }
    }

    /// What a node has done in one step.
    private struct Work {
        var items = 0
        var seconds = 0.0
    }

    let size: Size
    let simulation = QuorumSimulation(seed: 1, snapshotByteCount: .max)
    /// The CPU time and memory of each phase. Nothing is asserted about them.
    private(set) var report: [String] = []
    private(set) var unansweredCount = 0
    private var step: [Int32: Work] = [:]
    private var largest = Work()
    private var incarnation: UInt64 = 0

    init(_ size: Size) throws {
        self.size = size
        simulation.isCalm = true
        simulation.isLarge = true
        simulation.itemsPerTurn = size.itemsPerTurn
        simulation.clients.isResting = true
        simulation.measure = { [unowned self] node, work in
            let budget = node.process?.controller.budget
            let before = Work(items: budget?.itemCount ?? 0, seconds: ProcessUsage.ofThread().cpuSeconds)
            try work()
            step[node.id, default: Work()].items += (budget?.itemCount ?? 0) - before.items
            step[node.id, default: Work()].seconds += ProcessUsage.ofThread().cpuSeconds - before.seconds
        }
        try settle()
    }

    var brokers: [Int32] { Array(101...100 + size.brokers) }
    var controllers: [Controller] { simulation.nodes.compactMap { $0.process?.controller } }
    var active: Controller { get throws { try #require(simulation.active?.process?.controller) } }

    func count(where applies: (PartitionImage) -> Bool) throws -> Int {
        try active.image.topics.all.reduce(0) { $0 + $1.partitions.count(where: applies) }
    }

    func run(until condition: () -> Bool) throws {
        try simulation.run(atMost: 100_000) {
            for work in exchange(&step, with: [:]).values {
                largest = Work(
                    items: max(largest.items, work.items), seconds: max(largest.seconds, work.seconds))
            }
            return condition()
        }
    }

    /// Runs until all commands are answered and all running controllers have applied them.
    func settle() throws {
        try run {
            guard unansweredCount == 0, let end = simulation.active?.process?.controller.endOffset else {
                return false
            }
            return controllers.allSatisfy { $0.committedOffset == end }
        }
    }

    /// Runs `body` and its commands, and checks the work of each step.
    /// - Parameter batchCount: the records of the largest batch, if the commands have a limit of their own.
    func phase(_ name: String, batchCount: Int? = nil, _ body: () throws -> Void) throws {
        let start = ProcessUsage.ofThread().cpuSeconds
        largest = Work()
        try body()
        try settle()
        // A step has the end of one budget and the start of the next. One batch may overdraw each.
        #expect(largest.items <= 2 * (size.itemsPerTurn + (batchCount ?? size.maximumRecordCount)), "\(name)")
        report.append(
            "\(name): \(Int((ProcessUsage.ofThread().cpuSeconds - start) * 1000)) ms, longest step "
                + "\(Int(largest.seconds * 1000)) ms, most items \(largest.items), "
                + "peak \(ProcessUsage.ofProcess().peakResidentByteCount >> 20) MiB")
    }

    func submit<Command: ControllerCommand>(
        _ command: Command, _ done: @escaping (Command.Outcome) -> Void = { _ in }
    ) throws {
        let controller = try active
        controller.policy.maximumRecordCount = size.maximumRecordCount
        unansweredCount += 1
        try simulation.measure(try #require(simulation.active)) {
            controller.submit(command) { [unowned self] result in
                unansweredCount -= 1
                switch result {
                case .success(let outcome): done(outcome)
                case .failure(let refusal): Issue.record("\(Command.self): \(refusal)")
                }
            }
        }
    }

    // MARK: Brokers

    func heartbeat(of id: Int32, wantsShutDown: Bool = false) throws -> BrokerHeartbeat {
        BrokerHeartbeat(brokerID: id, brokerEpoch: try epoch(of: id), wantsShutDown: wantsShutDown)
    }

    private func epoch(of id: Int32) throws -> Int64 { try active.image.brokers[id]?.epoch ?? -1 }

    func start(_ ids: [Int32]) throws {
        for id in ids {
            incarnation += 1
            try submit(
                RegisterBroker(
                    brokerID: id, incarnationID: UniqueID(high: 1, low: incarnation), endpoints: [],
                    rack: "rack\(id % size.racks)", directories: [QuorumSimulation.directory(id)],
                    isAlive: false,
                    wasShutDownCleanly: false))
        }
        try settle()
        for id in ids { try submit(heartbeat(of: id)) }
        try settle()
    }

    /// All leaders report at the same moment that their followers have caught up.
    func expandInSyncReplicas() throws {
        var changes: [Int32: [AlterPartition.Change]] = [:]
        let registered = try active.image.brokers
        for topic in try active.image.topics.all {
            for (number, partition) in topic.partitions.enumerated() where partition.inSyncReplicas.count < 3
            {
                changes[partition.leader, default: []].append(
                    .init(
                        topicID: topic.id, partition: Int32(number), leaderEpoch: partition.leaderEpoch,
                        partitionEpoch: partition.partitionEpoch,
                        inSyncReplicas: Dictionary(
                            uniqueKeysWithValues: partition.replicas.map { ($0, registered[$0]?.epoch) })))
            }
        }
        for (id, own) in changes {
            for start in stride(from: 0, to: own.count, by: size.itemsPerTurn) {
                let part = Array(own[start...].prefix(size.itemsPerTurn))
                try submit(AlterPartition(brokerID: id, brokerEpoch: epoch(of: id), changes: part))
            }
        }
    }

    /// The names of all topics, divided into requests that are nearly as large as they may be.
    var topicRequests: [[String]] {
        let count = size.maximumRecordCount / (size.partitionsPerTopic + 1)
        return stride(from: 0, to: size.topics, by: count).map { start in
            (start..<min(start + count, size.topics)).map { "topic\($0)" }
        }
    }

    func createTopics() throws {
        let count = Int32(size.partitionsPerTopic)
        for names in topicRequests {
            try submit(
                CreateTopics(
                    topics: names.map { .init(name: $0, partitionCount: count, replicationFactor: 3) }))
        }
        try settle()
    }
}
