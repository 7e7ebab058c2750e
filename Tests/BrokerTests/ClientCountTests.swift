import Base
import KafkaProtocol
import Security
import SimulationKit
import SystemIO
import Testing

@testable import BrokerCore

@Suite("The counters of clients")
struct ClientCountTests {
    private func name(_ id: String) -> ClientName {
        ClientName(Caller(host: .ipv4Loopback, clientID: id), software: nil)
    }

    private func sum(_ counter: ClientCounter, _ table: LaneClients.Table) -> Int {
        let named = table.entries.indices.filter { table.entries[$0].name != nil }
        return (named + [LaneClients.Table.othersIndex]).reduce(0) { $0 + table.counts[$1][counter] }
    }

    @Test("Batches, fetched bytes and errors are counted for their sender", arguments: [1, 3])
    func requests(lanes: Int) throws {
        let node = try TestNode(lanes: lanes)
        let (writer, reader) = (try node.client(clientID: "writer"), try node.client(clientID: "reader"))
        try writer.metadata(["events"])
        let size = Int64(TestBatches.batch().byteCount)
        try writer.produce("events", TestBatches.batch(), acks: 1)
        // Consumers get a record only after its sync. The response with acks=all waits for that of both.
        try writer.produce("events", TestBatches.batch())
        try writer.produce("events", TestBatches.batch(), partition: 99)
        _ = try reader.fetch(BrokerClient.fetch("events", [(0, 0)]))
        let clients = try node.client().ask(DescribeClientsRequest(), version: 0).clients
        let written = try #require(clients.first { $0.clientID == "writer" })
        let counters: [ClientCounter] = [
            .produceRequests, .plainBatches, .producedBytes, .acksAll, .acksLeader,
        ]
        #expect(counters.map { written.counters[$0.rawValue] } == [3, 3, 3 * size, 2, 1])
        #expect(written.errors == [.init(code: ErrorCode.unknownTopicOrPartition.rawValue, count: 1)])
        let read = try #require(clients.first { $0.clientID == "reader" })
        #expect(read.counters[ClientCounter.fetchedBytes.rawValue] == 2 * size)
        #expect(read.topics == ["events"] && read.connections == 1)
    }

    @Test(
        "Whatever names clients use, entries stay bounded and no count is lost",
        arguments: 1...4 as ClosedRange<UInt64>)
    func bounds(seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        var clients = LaneClients(laneCount: 8)
        var open: [ClientNumber] = []
        var (requestCount, mostOpen) = (0, 0)
        for step in 0..<20_000 {
            let id = "\(generator.next() % (step % 3 == 0 ? 50 : 1_000_000))"
            // The connections first outgrow the limit of names, and then fall.
            if open.isEmpty || generator.next() % 10 < (step < 10_000 ? 7 : 1) {
                let number = clients.open()
                clients.noteRequest(.apiVersions, byteCount: 0, number)
                requestCount += 1
                open.append(clients.assign(number, to: name(id)))
            } else {
                open.swapAt(Int(generator.next() % UInt64(open.count)), open.count - 1)
                let number = open.removeLast()
                if step % 2 == 0 {
                    clients.close(number)
                } else {
                    open.append(clients.assign(number, to: name(id)))
                }
            }
            mostOpen = max(mostOpen, open.count)
        }
        let (table, limit) = (clients.table, LaneClients.nodeLimit / 8)
        #expect(mostOpen > limit)
        #expect(table.entries.count <= limit + 3)
        #expect(table.entries.count { $0.name != nil && $0.connectionCount == 0 } <= limit / 4)
        #expect(table.entries.reduce(0) { $0 + $1.connectionCount } == open.count)
        #expect(sum(.otherRequests, table) == requestCount)
        #expect(sum(.openedConnections, table) - sum(.closedConnections, table) == open.count)
    }

    @Test("A client that keeps reconnecting keeps its entry during a flood of other names")
    func flood() {
        var clients = LaneClients(laneCount: 8)
        for step in 0..<5_000 {
            clients.close(clients.assign(clients.open(), to: name(step % 100 == 0 ? "steady" : "\(step)")))
        }
        let index = clients.table.entries.firstIndex { $0.name?.clientID == "steady" }
        #expect(index.map { clients.table.counts[$0][.openedConnections] } == 50)
    }

    @Test("A long name is cut between characters")
    func longNames() {
        #expect(
            name(String(repeating: "ü", count: 200)).clientID == String(repeating: "ü", count: 126) + "...")
    }

    @Test("Pauses count as they pass, and overlapping ones once")
    func pauses() {
        var entry = ClientEntry()
        entry.notePause(QuotaPause(1_000, .produce), now: .nanoseconds(milliseconds: 100))
        entry.notePause(QuotaPause(1_000, .fetch), now: .nanoseconds(milliseconds: 600))
        let seen = [600, 1_000, 9_000].map { entry.pausedMilliseconds(until: .nanoseconds(milliseconds: $0)) }
        #expect(seen == [500, 900, 1_500])
        #expect(entry.quota == .fetch)
    }
}
