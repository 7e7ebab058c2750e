import Base
import KafkaProtocol
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore
@testable import LogStorage

/// The clock of these nodes moves only when a test moves it, so a delayed sync never begins by itself.
@Suite("When a lane syncs")
struct SyncPolicyTests {
    private static func large() -> BufferSlice {
        TestBatches.batch(value: [UInt8](repeating: 7, count: BulkProducer.bulkByteCount))
    }

    /// A node that has just synced the first record of `events`.
    private func start(delay: Int = 5) throws -> (TestNode, BrokerClient) {
        let node = try TestNode([("dmq.sync.delay.ms", "\(delay)"), ("num.partitions", "1")])
        let client = try node.client()
        try client.metadata(["events"])
        try #require(try client.produce("events", TestBatches.batch()).errorCode == .none)
        return (node, client)
    }

    /// Whether the lane still holds a sync back after more turns than any other wait takes.
    private func isDelaying(_ node: TestNode) -> Bool {
        let isHeld = Locked(false)
        for _ in 0..<20 {
            node.node.lanes.performAndWait { lane in isHeld.withLock { $0 = lane.logLane.owesSyncs } }
        }
        return isHeld.withLock { $0 }
    }

    /// Waits for records from `offset` on.
    private func read(_ client: BrokerClient, from offset: Int64) throws -> [Int64] {
        try offsets(try client.fetch(BrokerClient.fetch("events", [(0, offset)], wait: 60_000))[0].1)
    }

    @Test("Large batches that nobody waits for share one sync, which begins when the stream pauses")
    func pause() throws {
        let (node, client) = try start()
        for _ in 0..<3 { try client.produce("events", Self.large(), acks: 1) }
        #expect(isDelaying(node))
        node.advance(milliseconds: 1)
        #expect(try read(client, from: 1) == [1, 2, 3])
    }

    @Test("A producer that waits ends the delay, whatever the size of its batch", arguments: [false, true])
    func waitingProducer(isLarge: Bool) throws {
        let (node, client) = try start()
        try client.produce("events", Self.large(), acks: 1)
        #expect(isDelaying(node))
        let answer = try node.client().produce("events", isLarge ? Self.large() : TestBatches.batch())
        #expect(answer.errorCode == .none && answer.baseOffset == Offset(2))
    }

    @Test("Small batches are not delayed, nor any with a delay of 0", arguments: [0, 5])
    func undelayed(delay: Int) throws {
        let (node, client) = try start(delay: delay)
        try client.produce("events", delay == 0 ? Self.large() : TestBatches.batch(), acks: 1)
        #expect(!isDelaying(node))
        #expect(try read(client, from: 1) == [1])
    }

    @Test("A stream without pauses is synced once in each interval")
    func interval() {
        var policy = SyncPolicy(delayMilliseconds: 5)
        var syncTimes: [UInt64] = []
        for now in stride(from: UInt64(100_000_000), through: 112_000_000, by: 100_000) {
            policy.noteBulkAppend(at: now)
            if policy.delay(areAllBulk: true, now: now) != nil { continue }
            policy.noteSync(at: now)
            syncTimes.append(now / 1_000_000)
        }
        #expect(syncTimes == [100, 105, 110])
    }

    @Test(
        "What an only replica has acknowledged is listed and deleted, but no later record",
        arguments: [false, true])
    func acknowledged(deletes: Bool) throws {
        let (node, client) = try start()
        try client.produce("events", Self.large(), acks: 1)
        #expect(isDelaying(node))
        let deletion = DeleteRecordsRequest(
            topics: [.init(name: "events", partitions: [.init(partitionIndex: 0, offset: Offset(-1))])],
            timeoutMilliseconds: 1000)
        let listing = ListOffsetsRequest(
            replicaID: -1,
            topics: [.init(name: "events", partitions: [.init(partitionIndex: 0, timestamp: -1)])])
        nonisolated(unsafe) let sender = client
        // The lane sends both requests to itself, so that it finds them in one turn.
        node.node.lanes.performAndWait { lane in
            guard lane.index == 0 else { return }
            if deletes {
                try? sender.send(deletion, version: 2)
            } else {
                try? sender.send(listing, version: 5)
            }
            try? sender.send(BrokerClient.produce("events", [(0, TestBatches.batch())]), version: 9)
        }
        if deletes {
            #expect(
                try client.receive(DeleteRecordsRequest.self, version: 2).topics[0].partitions[0].lowWatermark
                    == 2)
        } else {
            #expect(
                try client.receive(ListOffsetsRequest.self, version: 5).topics[0].partitions[0].offset
                    == Offset(2))
        }
    }

    @Test("A producer has room between five requests in flight and three quarters of the most that it had")
    func window() {
        var window = BulkProducer()
        #expect((1...40).filter { window.hasRoom(inFlight: $0) }.isEmpty)
        #expect((1...40).filter { window.hasRoom(inFlight: $0) } == Array(6...30))
    }
}
