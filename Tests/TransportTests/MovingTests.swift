import Base
import SimulationKit
import SystemIO
import Testing

@testable import Transport

extension HandTurnedServer {
    /// Has each request move its connection to the lane that its first byte names. The response is the index
    /// of the lane that has answered, followed by the request.
    func answerOnNamedLanes() {
        handler.arrived = { [lanes] frame, ticket in
            let bytes = frame.buffer.array(frame.range)
            if ticket.moveConnection(to: lanes[Int(bytes[0])], redelivering: frame) { return }
            ticket.complete([UInt8(ticket.lane.index)] + bytes)
        }
    }
}

@Suite("Connections that move to another lane")
struct MovingTests {
    @Test("the other lane answers the request and later ones, and the connection is opened and closed once")
    func moves() throws {
        let server = try HandTurnedServer(limits: .init(total: 1, perAddress: 1), laneCount: 2)
        server.answerOnNamedLanes()
        let context = ScriptedHandler()
        var events: [String] = []
        server.handler.opened = {
            $0.context = context
            events.append("opened")
        }
        server.handler.closed = { connection, _ in
            events.append(connection.context === context ? "closed" : "closed without its context")
        }
        for _ in 0..<2 {
            var client: TestClient? = try TestClient(port: server.listener.address.port)
            for (lane, count) in [(1, 3), (1, 3), (0, 300_000), (1, 3)] as [(UInt8, Int)] {
                let request = [UInt8](repeating: lane, count: count)
                try client?.send(TestClient.frame(request), server)
                #expect(try client?.frames(1, server) == [[lane] + request])
                #expect(server.lanes.map(\.connectionLoad) == (lane == 0 ? [1, 0] : [0, 1]))
            }
            client = nil
            try server.turn { server.lanes.allSatisfy { $0.connections.count == 0 } }
        }
        #expect(events == ["opened", "closed", "opened", "closed"])
        #expect(server.lanes.map { $0.counters.connectionsOpened.value }.reduce(0, +) == 2)
        #expect(server.lanes.map { $0.counters.requests.value }.reduce(0, +) == 8)
    }

    @Test("a request that arrives during the move is answered after it")
    func meanwhile() throws {
        let server = try HandTurnedServer(laneCount: 2)
        server.answerOnNamedLanes()
        let client = try server.connect()
        try client.send(TestClient.frame([1, 5]), server)
        for _ in 0..<1000 where server.lane.connections.count > 0 {
            server.lane.turn(waitNanoseconds: 1_000_000)
        }
        try client.send(TestClient.frame([1, 6]), server)
        #expect(try client.frames(2, server) == [[1, 1, 5], [1, 1, 6]])
    }

    @Test("a connection with other requests under way stays")
    func stays() throws {
        let server = try HandTurnedServer(laneCount: 2)
        server.answerOnNamedLanes()
        let client = try server.connect()
        // The first has an unread request behind it, the second an unsent response before it.
        try client.send(TestClient.frame([1, 5]) + TestClient.frame([1, 6]), server)
        #expect(try client.frames(2, server) == [[0, 1, 5], [0, 1, 6]])
    }
}
