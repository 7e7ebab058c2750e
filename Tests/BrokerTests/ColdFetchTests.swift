import Base
import KafkaProtocol
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

@Suite("Fetches of records that are not in memory")
struct ColdFetchTests {
    /// A node with one record in each partition of "events", none of them cached.
    private struct Setup {
        let disk = SimulatedDisk()
        let node: TestNode
        let client: BrokerClient
        let cache: SimulatedPageCache

        init(lanes: Int = 1, partitionCount: Int32 = 2) throws {
            node = try TestNode(
                lanes: lanes, [("num.partitions", "\(partitionCount)")], directories: ["/data"], disk: disk)
            client = try node.client()
            try client.metadata(["events"])
            let batch = TestBatches.batch(value: [UInt8](repeating: 1, count: 5_000))
            for partition in 0..<partitionCount { try client.produce("events", batch, partition: partition) }
            cache = disk.emptyPageCache()
        }

        /// No load ends before the result is finished.
        func stallDisk() -> WorkersDone {
            let release = WorkersDone(count: 1)
            #expect(node.node.lanes.first.workers.submit(for: .reads(of: "/data")) { release.wait() })
            return release
        }

        /// Sends a fetch, and returns when it waits.
        func park(_ request: FetchRequest) throws {
            let count = node.requestCount
            try client.send(request, version: 12)
            repeat { node.node.lanes.performAndWait { _ in } } while node.requestCount == count
            node.node.lanes.performAndWait { _ in }
        }

        var counts: (count: Int, byteCount: Int, blockingCount: Int) {
            let lane = node.node.lanes.first
            return BlockingCall.wait { done in _ = lane.perform { done($0.core.metrics.counts.coldReads) } }
        }
    }

    @Test("a fetch without a wait time and ListOffsets wait for their loads", arguments: [1, 2])
    func waitsForLoads(_ lanes: Int) throws {
        let setup = try Setup(lanes: lanes)
        for partition: Int32 in 0..<2 {
            let request = BrokerClient.fetch("events", [(partition, 0)], minBytes: 0, isCommitted: true)
            #expect(try offsets(setup.client.fetch(request)[0].1) == [0])
        }
        #expect(setup.counts.byteCount > 5_000 && setup.counts.blockingCount == 0)
        setup.node.advance(milliseconds: 5_000)
        setup.disk.emptyPageCache()
        let before = setup.counts.count
        let request = ListOffsetsRequest(
            replicaID: -1,
            topics: [
                .init(name: "events", partitions: [0, 1].map { .init(partitionIndex: $0, timestamp: 0) })
            ])
        let answers = try setup.client.ask(request, version: 7).topics[0].partitions
        #expect(answers.map(\.offset) == [.zero, .zero] && setup.counts.count > before)
    }

    @Test("cached records do not wait for a stalled disk, and repeated fetches share one load")
    func mixed() throws {
        let setup = try Setup()
        _ = try setup.client.fetch(BrokerClient.fetch("events", [(1, 0)]))
        let release = setup.stallDisk()
        let both = BrokerClient.fetch("events", [(0, 0), (1, 0)], wait: 500)
        for _ in 0..<3 {
            let answers = try setup.client.fetch(both)
            #expect(answers.map(\.1.isEmpty) == [true, false] && answers[0].0.highWatermark == Offset(1))
        }
        // A fetch that waits for the disk is answered when another of its partitions gets a record.
        try setup.park(BrokerClient.fetch("events", [(0, 0), (1, 1)]))
        try setup.node.client().produce("events", TestBatches.batch(), partition: 1)
        #expect(try setup.client.fetched().1.map(\.1.isEmpty) == [true, false])
        try setup.park(BrokerClient.fetch("events", [(0, 0)]))
        release.finishOne()
        #expect(try offsets(setup.client.fetched().1[0].1) == [0])
        #expect(setup.counts.count == 2)
    }

    @Test("a fetch of many cold partitions loads a part of them at a time, and all are served")
    func manyPartitions() throws {
        let setup = try Setup(partitionCount: 20)
        var left = Array(0..<20 as Range<Int32>)
        let release = setup.stallDisk()
        try setup.park(BrokerClient.fetch("events", left.map { ($0, 0) }, maxBytes: 2 << 20))
        release.finishOne()
        var answers = try setup.client.fetched().1
        #expect(answers.count { !$0.1.isEmpty } <= 3)
        for _ in 0..<20 {
            left = answers.filter(\.1.isEmpty).map(\.0.partitionIndex)
            if left.isEmpty { break }
            answers = try setup.client.fetch(BrokerClient.fetch("events", left.map { ($0, 0) }))
        }
        #expect(left.isEmpty)
    }

    @Test("a fetch ends with an error if the disk fails or never answers")
    func failingDisk() throws {
        let setup = try Setup()
        let request = BrokerClient.fetch("events", [(0, 0)])
        setup.disk.install(
            DiskFaultPlan([
                DiskFault([.read], paths: .hasSuffix(".log"), trigger: .from(1), effect: .fail(.inputOutput))
            ]))
        #expect(try setup.client.fetch(request)[0].0.errorCode == .kafkaStorageError)
        try setup.client.send(request, version: 5)
        #expect(try setup.client.fetched(version: 5).1[0].0.errorCode == .notLeaderOrFollower)
        setup.disk.liftFaults()
        let release = setup.stallDisk()
        try setup.park(request)
        setup.node.advance(milliseconds: 10_001)
        #expect(try setup.client.fetched().1[0].0.errorCode == .kafkaStorageError)
        release.finishOne()
        #expect(try offsets(setup.client.fetch(request)[0].1) == [0])
    }

    @Test("if loaded pages are evicted at once, the lane reads them itself")
    func noMemory() throws {
        let setup = try Setup()
        setup.cache.keepsReadPages = false
        #expect(try offsets(setup.client.fetch(BrokerClient.fetch("events", [(0, 0)]))[0].1) == [0])
        #expect(setup.counts.blockingCount == 1)
    }
}
