import Base
import SimulationKit
import Testing

@testable import SystemIO
@testable import Transport

@Suite("More clients than the memory for requests can hold")
struct OverloadTests {
    private func frame(_ byteCount: Int) -> [UInt8] {
        TestClient.frame(Array(repeating: 7, count: byteCount))
    }

    /// A frame of one byte pauses its connection, and one of two marks a node. Responses have one byte.
    private func makeServer(socketMemory: Int = .max) throws -> HandTurnedServer {
        var settings = TransportSettings()
        settings.maximumFrameByteCount = 1 << 20
        let server = try HandTurnedServer(
            settings: settings, requestMemory: 4 << 20, socketMemory: socketMemory)
        server.handler.arrived = { frame, ticket in
            if frame.byteCount == 1 { ticket.connection.pauseReading(milliseconds: 1000) }
            if frame.byteCount == 2 { ticket.connection.noteNode() }
            ticket.complete([1])
        }
        return server
    }

    /// Sends the queued bytes until `count` responses have come.
    private func finish(_ clients: [TestClient], _ count: Int, _ server: HandTurnedServer) throws {
        var left = count
        try server.turn {
            for client in clients {
                client.sendQueued()
                left -= client.takeFrames().count
            }
            return left == 0
        }
    }

    private func ask(_ client: TestClient, _ byteCount: Int, _ server: HandTurnedServer) throws {
        client.queue(frame(byteCount))
        try finish([client], 1, server)
    }

    /// Clients that have sent only the length of a frame.
    private func stall(_ count: Int, _ byteCount: Int, _ server: HandTurnedServer) throws -> [TestClient] {
        try (0..<count).map { _ in
            let client = try server.connect()
            let before = server.lane.counters.bytesIn.value
            try client.send(Array(frame(byteCount).prefix(4)), server)
            try server.turn { server.lane.counters.bytesIn.value > before }
            return client
        }
    }

    @Test("A burst of large requests is worked off")
    func burst() throws {
        let server = try makeServer()
        let clients = try (0..<80).map { _ in try server.connect() }
        for client in clients { client.queue(frame(20_000) + frame(600_000)) }
        try finish(clients, 160, server)
    }

    @Test("Paused connections hold only their bytes, and little once memory is short")
    func paused() throws {
        let server = try makeServer()
        let other = try server.connect()
        let clients = try (1...100).map { count in
            let client = try server.connect()
            client.queue(frame(1) + frame(60_000))
            try finish([client], 1, server)
            try ask(other, 100_000, server)
            #expect(server.lane.requestMemory.usedByteCount <= 512 << 10 + min(count, 19) * (64 << 10))
            return client
        }
        server.advance(milliseconds: 1000)
        try finish(clients, 100, server)
    }

    @Test("Slow uploads stop neither smaller requests nor nodes")
    func slowUploads() throws {
        let server = try makeServer()
        let (modest, node) = (try server.connect(), try server.connect())
        var slow = try stall(8, 1_000_000, server)
        try ask(modest, 200_000, server)
        slow += try stall(8, 200_000, server)
        try ask(modest, 20_000, server)
        slow += try stall(20, 20_000, server)
        #expect(server.lane.requestMemory[.client].all.allSatisfy { $0.waitingCount > 0 })
        for size in [2, 1_000_000] { try ask(node, size, server) }
        modest.queue(frame(1_000_000))
        slow.removeAll()
        try finish([modest], 1, server)
    }

    @Test("A connection that is paused while it waits for memory takes none, and goes on later")
    func pausedWhileWaiting() throws {
        let server = try makeServer()
        var slow = try stall(3, 1_000_000, server)
        try #require(server.lane.connections.all.first { $0.isStarving }).pauseReading(milliseconds: 1000)
        slow.removeFirst(2)
        try server.turn { server.lane.requestMemory[.client].all[2].usedByteCount == 0 }
        server.advance(milliseconds: 1000)
        slow[0].queue(Array(repeating: 7, count: 1_000_000))
        try finish(slow, 1, server)
    }

    @Test("A silent client keeps the buffer of its frame only until others wait for it")
    func silentUploads() throws {
        let server = try makeServer()
        let silent = try stall(2, 1_000_000, server)
        server.advance(milliseconds: 10_000)
        #expect(server.lane.connections.count == silent.count)
        let waiting = try stall(2, 1_000_000, server)
        server.lane.connections.all[2].close(because: "its place in the queue goes with it")
        #expect(server.lane.requestMemory[.client].all[2].waitingCount == 1)
        server.advance(milliseconds: 3000)
        waiting[1].queue(Array(repeating: 7, count: 1_000_000))
        try finish(waiting + silent, 1, server)
        #expect(server.lane.counters.refused(.frameTooSlow) == 1)
    }

    @Test(
        "The receive buffer of a fast producer grows only within the budget", arguments: [128 << 10, 1 << 30])
    func receiveBuffers(budget: Int) throws {
        let server = try makeServer(socketMemory: budget)
        let client = try server.connect()
        for _ in 0..<40 { try ask(client, 1000, server) }
        let socket = try #require(server.lane.connections.all[0].socket)
        let before = socket.receiveBufferByteCount
        for _ in 0..<40 { try ask(client, 1_000_000, server) }
        #expect((socket.receiveBufferByteCount > before) == (budget > before))
    }

    @Test("The kernel takes less for a client that does not read, the more clients there are")
    func socketMemory() throws {
        let server = try makeServer(socketMemory: 4 << 20)
        let response = BufferSlice(IOBuffer(byteCount: 32 << 20))
        server.handler.arrived = { $1.complete(OutboundPayload(response)) }
        func takenByteCount(for client: TestClient) throws -> Int {
            let before = server.lane.counters.bytesOut.value
            try client.send(frame(3), server)
            try server.turn { server.lane.connections.all.contains { $0.timeOuts.isBlocked } }
            return server.lane.counters.bytesOut.value - before
        }
        var clients = try (0..<32).map { _ in try server.connect() }
        #expect(try takenByteCount(for: clients[1]) < 512 << 10)
        clients.removeLast(31)
        try server.turn { server.lane.connections.count == 1 }
        #expect(try takenByteCount(for: clients[0]) > 512 << 10)
    }
}
