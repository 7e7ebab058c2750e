import Base
import KafkaProtocol
import NodeLinks
import RecordFormat
import SimulationKit
import SystemIO
import Testing
import Transport

@testable import Broker
@testable import BrokerCore
@testable import LogStorage

/// Lanes take no virtual time, so these figures are the waits of the design, and the same on any machine.
@Suite("The sync times that an acknowledgement waits for")
struct SyncTimeTests {
    private static let syncNanoseconds: UInt64 = 4_000_000

    private struct Outcome {
        var latencies: [UInt64] = []
        var frameCount = 0
        /// Of the node with the fewest.
        var checkpointCount = 0

        func syncTimes(atPercentile percent: Int) -> Double {
            Double(latencies.sorted()[latencies.count * percent / 100]) / Double(syncNanoseconds)
        }
    }

    #if DEBUG
        private static let partitionCounts = [100]
    #else
        private static let partitionCounts = [100, 1000]
    #endif

    @Test(
        "keyed traffic on three replicas waits little more than one sync, with any number of lanes",
        arguments: partitionCounts)
    func keyed(partitionCount: Int) throws {
        var frameCounts: [Int] = []
        for laneCount in [1, 4, 16] {
            let cached = try measure(.pageCache, partitionCount, laneCount)
            let synced = try measure(.synced, partitionCount, laneCount)
            let waits = [50, 99].map {
                synced.syncTimes(atPercentile: $0) - cached.syncTimes(atPercentile: $0)
            }
            print("\(partitionCount) partitions, \(laneCount) lanes: \(waits), \(synced.frameCount) frames")
            #expect(waits[0] <= 1.5 && waits[1] <= 3, "\(laneCount) lanes")
            #expect(synced.syncTimes(atPercentile: 0) >= 1 && synced.checkpointCount > 0)
            frameCounts.append(synced.frameCount)
        }
        #expect(4 * frameCounts[2] <= 5 * frameCounts[0], "\(frameCounts)")
    }

    @Test("an acknowledgement takes one round trip to the followers, also while earlier records travel")
    func roundTrips() throws {
        let outcome = try measure(.synced, 30, 2, distance: 2 * Self.syncNanoseconds)
        // The producer's round trip and that of the followers take four sync times each.
        #expect(outcome.syncTimes(atPercentile: 50) <= 4 + 4 + 1.5)
    }

    private func measure(
        _ durability: AckDurability, _ partitionCount: Int, _ laneCount: Int, distance: UInt64 = 0
    ) throws
        -> Outcome
    {
        let simulation = try ClusterSimulation(seed: 1, faults: [], serverCount: 3, laneCount: laneCount)
        simulation.planner.levels = .defaults
        simulation.journalOptions = { JournalOptions() }
        simulation.network.longestDelay = 100_000
        simulation.network.distance = distance
        for server in simulation.servers { server.dataPathSettings = [:] }
        simulation.settingChanges = [
            "dmq.ack.durability": durability.rawValue, "log.segment.bytes": nil,
            "log.flush.offset.checkpoint.interval.ms": nil, "dmq.scrub.interval.ms": nil,
        ]
        var outcome = Outcome()
        let failure = simulation.run(script: {
            let sync = Self.syncNanoseconds
            for server in simulation.servers { server.pace = .init(write: 0...0, sync: sync...sync) }
            let client = try KeyedProducer(simulation, partitionCount: partitionCount)
            simulation.run(milliseconds: 200)
            let before = statistics(simulation)
            client.latencies = []
            for lane in simulation.servers.flatMap({ $0.node?.lanes.all ?? [] }) {
                _ = lane.core.lane.submit { lane.maintenance?.checkpoint() }
            }
            simulation.run(milliseconds: durability == .synced ? 300 + UInt64(partitionCount) : 200)
            let pairs = zip(statistics(simulation), before)
            outcome = Outcome(
                latencies: client.latencies,
                frameCount: pairs.reduce(0) { $0 + $1.0.writeCount - $1.1.writeCount },
                checkpointCount: pairs.map { $0.checkpointCount - $1.checkpointCount }.min() ?? 0)
        })
        try #require(failure == nil && outcome.latencies.count > 300, "\(failure ?? "too few responses")")
        return outcome
    }

    private func statistics(_ simulation: ClusterSimulation) -> [JournalStatistics] {
        simulation.servers.flatMap { $0.node?.lanes.all ?? [] }.flatMap(\.logLane.journalStatistics).map(
            \.statistics)
    }
}

/// The load of `dmq-bench broker keyed`: four producers with 5 ms of linger send about 5,000 records a
/// second.
private final class KeyedProducer: SimulatedClient {
    var latencies: [UInt64] = []
    /// The partitions that each node leads.
    private let led: [[Int32]]

    init(_ simulation: ClusterSimulation, partitionCount: Int) throws {
        led = (0..<3).map { Array(stride(from: $0, to: Int32(partitionCount), by: 3)) }
        try super.init(140, simulation)
        simulation.visitor = self
        let site = ClusterSite(servers: simulation.servers, client: self)
        simulation.expect({ "the nodes serve" }) {
            simulation.servers.allSatisfy { $0.node?.isServing == true }
        }
        let assignments = (0..<Int32(partitionCount)).map { (number: Int32) in
            CreateTopicsRequest.CreatableReplicaAssignment(
                partitionIndex: number,
                brokerIDs: [0, 1, 2].map { (place: Int32) in (number + place) % 3 + 1 })
        }
        let creation = CreateTopicsRequest(
            topics: [
                .init(name: "keyed", numPartitions: -1, replicationFactor: -1, assignments: assignments)
            ],
            timeoutMilliseconds: 1000)
        _ = try site.call(creation, 5) { $0.body.topics.first { $0.errorCode == .none } }
        simulation.run(milliseconds: 300)
        // The first append to a log has to sync its files.
        for node in 0..<3 { send(led[node], to: node) }
        simulation.run(milliseconds: 300)
        for number in 0..<12 { linger(before: number % 3) }
    }

    private func linger(before node: Int) {
        simulation.schedule(after: UInt64.random(in: 4_000_000...6_000_000, using: &random)) { [self] in
            let chosen = (0..<2).compactMap { _ in led[node].randomElement(using: &random) }
            send(Set(chosen).sorted(), to: node)
            linger(before: node)
        }
    }

    private func send(_ partitions: [Int32], to node: Int) {
        let batch = TestBatches.batch(value: [UInt8](repeating: 7, count: 1024), timestamp: now.rawValue)
        let bytes = [UInt8](copying: batch.bytes)
        let request = ProduceRequest(
            acks: -1, timeoutMilliseconds: 500,
            topicData: [
                .init(
                    name: "keyed", partitionData: partitions.map { .init(index: $0, records: .inline(bytes)) }
                )
            ])
        let start = simulation.clock.monotonicNanoseconds()
        process.run { [self] in
            ask(request, 9...9, of: Int32(node + 1)) { [self] answer in
                // The link fails what is in flight when the run ends.
                guard let parts = answer?.body.responses.first?.partitionResponses else {
                    return latencies.append(.max)
                }
                for part in parts where part.errorCode != .none { simulation.fail("\(part.errorCode)") }
                latencies.append(simulation.clock.monotonicNanoseconds() - start)
            }
        }
    }
}
