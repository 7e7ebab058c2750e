import Base
import SystemIO
import Testing

@testable import Transport

@Suite("What bounds a connection")
struct BoundsTests {
    @Test("A frame that is too long is refused before it has memory, with peer and size in the log")
    func oversize() throws {
        var settings = TransportSettings()
        settings.maximumFrameByteCount = 1000
        let server = try HandTurnedServer(settings: settings)
        let client = try server.connect()
        try client.send(TestClient.frame(Array(repeating: 1, count: 1000)), server)
        #expect(try client.frames(1, server).first?.count == 1000)
        let before = server.lane.requestMemory.usedByteCount
        try client.send([0, 0, 0x03, 0xE9, 1, 2, 3], server)
        try server.turn {
            client.collect()
            return client.hasEnded
        }
        #expect(server.lane.requestMemory.usedByteCount <= before)
        #expect(server.lane.counters.refused(.frameTooLarge) == 1)
        let port = try client.socket.localAddress().port
        let lines = server.sink.lines(containing: "127.0.0.1:\(port)", "bytes=1001", "maximum=1000")
        #expect(lines.count == 1)
    }

    @Test("A negative length ends the connection")
    func negative() throws {
        var reasons: [CloseReason] = []
        let handler = ScriptedHandler()
        handler.closed = { reasons.append($1) }
        let server = try HandTurnedServer(handler)
        let client = try server.connect()
        try client.send(TestClient.frame([7]) + [0xFF, 0xFF, 0xFF, 0xFE], server)
        try server.turn {
            client.collect()
            return client.hasEnded
        }
        #expect(server.lane.counters.refused(.badLength) == 1)
        #expect(reasons == [.badLength(-2)])
    }

    @Test("As many requests are handled as may be in flight, and one more for each that is answered")
    func inFlight() throws {
        var settings = TransportSettings()
        settings.requestsInFlightPerConnection = 5
        var waiting: [ResponseTicket] = []
        var seen: [UInt8] = []
        let handler = ScriptedHandler()
        handler.arrived = { frame, ticket in
            seen.append(frame.buffer.byte(at: frame.range.lowerBound))
            waiting.append(ticket)
        }
        let server = try HandTurnedServer(settings: settings, handler)
        let client = try server.connect()
        try client.send((0..<200).flatMap { TestClient.frame([UInt8($0)]) }, server)
        try server.turn { waiting.count == 5 }
        for _ in 0..<20 { server.turn() }
        #expect(waiting.count == 5)
        var answered = 0
        while answered < 200 {
            try #require(waiting[answered].connection.requestsInFlight <= 5)
            waiting[answered].complete([UInt8(answered)])
            answered += 1
            try server.turn { waiting.count == min(answered + 5, 200) }
        }
        #expect(seen == (0..<200).map { UInt8($0) })
        #expect(try client.frames(200, server) == (0..<200).map { [UInt8($0)] })
    }

    @Test("Requests exceed the limit while an allowance has room, and give it back when they end")
    func allowance() throws {
        var settings = TransportSettings()
        settings.requestsInFlightPerConnection = 5
        let allowance = RequestAllowance(limitByteCount: 1000)
        var waiting: [ResponseTicket] = []
        let handler = ScriptedHandler()
        handler.arrived = { _, ticket in
            ticket.exceedRequestLimit(byteCount: 100, from: allowance)
            waiting.append(ticket)
        }
        let server = try HandTurnedServer(settings: settings, handler)
        func expectArrived(_ count: Int, usedByteCount: Int) throws {
            try server.turn { waiting.count >= count }
            for _ in 0..<20 { server.turn() }
            #expect(waiting.count == count && allowance.usedByteCount == usedByteCount)
        }
        let clients = [try server.connect(), try server.connect()]
        try clients[0].send((0..<100).flatMap { TestClient.frame([UInt8($0)]) }, server)
        try expectArrived(15, usedByteCount: 1000)
        // Another connection still has its own limit.
        try clients[1].send((0..<100).flatMap { TestClient.frame([UInt8($0)]) }, server)
        try expectArrived(20, usedByteCount: 1000)
        // Responses that wait for an earlier one still count.
        for ticket in waiting[1..<15] { ticket.complete([1]) }
        try expectArrived(20, usedByteCount: 1000)
        waiting[0].complete([1])
        try expectArrived(35, usedByteCount: 1000)
        waiting[0].connection.close(because: "the test ends")
        #expect(allowance.usedByteCount == 0)
    }

    @Test("A peer that reads nothing is given no more than the bound, and all of it when it reads")
    func peerNeverReads() throws {
        var settings = TransportSettings()
        settings.pendingOutByteCount = 300_000
        settings.socket = SocketOptions(sendBufferByteCount: 16384, receiveBufferByteCount: 16384)
        let body = Array(repeating: UInt8(9), count: 50_000)
        let handler = ScriptedHandler()
        var handled = 0
        handler.arrived = { _, ticket in
            handled += 1
            ticket.complete(OutboundPayload(BufferSlice(IOBuffer(copying: body))))
        }
        let server = try HandTurnedServer(settings: settings, handler)
        let client = try server.connect()
        try client.send((0..<200).flatMap { _ in TestClient.frame([1]) }, server)
        var known = -1
        while known != handled {
            known = handled
            for _ in 0..<50 { server.turn() }
        }
        let connection = try #require(server.lane.connections.all.first)
        #expect(handled < 200)
        #expect(connection.outQueue.memoryByteCount >= 300_000)
        #expect(connection.outQueue.memoryByteCount < 300_000 + 2 * 50_004)
        let frames = try client.frames(200, server)
        #expect(frames.count == 200)
        #expect(frames.allSatisfy { $0 == body })
    }

    @Test("Responses that wait for an earlier one hold back further requests")
    func heldResponses() throws {
        var settings = TransportSettings()
        settings.pendingOutByteCount = 300_000
        let body = Array(repeating: UInt8(9), count: 50_000)
        let handler = ScriptedHandler()
        var first: ResponseTicket?
        var handled = 0
        handler.arrived = { _, ticket in
            handled += 1
            if first == nil { first = ticket } else { ticket.complete(body) }
        }
        let server = try HandTurnedServer(settings: settings, handler)
        let client = try server.connect()
        try client.send((0..<100).flatMap { _ in TestClient.frame([1]) }, server)
        try server.turn { handled == 7 }
        for _ in 0..<20 { server.turn() }
        #expect(handled == 7)
        first?.complete([5])
        #expect(try client.frames(100, server) == [[5]] + Array(repeating: body, count: 99))
        let connection = try #require(server.lane.connections.all.first)
        #expect(connection.responses.memoryByteCount == 0)
    }

    private final class Holder: TicketHolder {
        var endCount = 0
        func connectionEnded() { endCount += 1 }
    }

    @Test("What is kept for a response counts as the connection's, and whoever keeps it hears of its end")
    func holders() throws {
        var settings = TransportSettings()
        settings.pendingOutByteCount = 1000
        var waiting: [(ticket: ResponseTicket, holder: Holder)] = []
        let handler = ScriptedHandler()
        handler.arrived = { _, ticket in
            let holder = Holder()
            ticket.hold(holder, byteCount: 400)
            waiting.append((ticket, holder))
        }
        let server = try HandTurnedServer(settings: settings, handler)
        let client = try server.connect()
        try client.send((0..<10).flatMap { _ in TestClient.frame([1]) }, server)
        try server.turn { waiting.count == 3 }
        for _ in 0..<20 { server.turn() }
        #expect(waiting.count == 3)
        waiting[1].ticket.complete([2])
        // One that is held again is not counted twice.
        waiting[2].ticket.hold(waiting[2].holder, byteCount: 400)
        try server.turn { waiting.count == 4 }
        waiting[0].ticket.complete([1])
        try server.turn { waiting.count == 5 }
        waiting[0].ticket.connection.close(because: "test")
        #expect(waiting.map(\.holder.endCount) == [0, 0, 1, 1, 1])
    }

    @Test("When memory for responses is short, so many go who have much of it and take nothing as are needed")
    func responseMemory() throws {
        var settings = TransportSettings()
        settings.pendingOutByteCount = 1 << 20
        settings.socket = SocketOptions(sendBufferByteCount: 16384, receiveBufferByteCount: 16384)
        let handler = ScriptedHandler()
        handler.arrived = { frame, ticket in
            guard frame.byteCount == 1 else { return ticket.complete(copying: frame.bytes) }
            ticket.complete(OutboundPayload(ticket.lane.outboundRoom(byteCount: 3 << 20)))
        }
        var reasons: [CloseReason] = []
        handler.closed = { reasons.append($1) }
        let server = try HandTurnedServer(settings: settings, responseMemory: 8 << 20, handler)
        let honest = try server.connect()
        func isServed() throws -> Bool {
            try honest.send(TestClient.frame([1, 2]), server)
            return try honest.frames(1, server) == [[1, 2]]
        }
        let silent = try (0..<2).map { _ in try server.connect() }
        for client in silent { try client.send(TestClient.frame([1]), server) }
        try server.turn { server.lane.connections.all.filter(\.timeOuts.isBlocked).count == 2 }
        // There is enough for two.
        server.advance(milliseconds: 5_000)
        #expect(reasons.isEmpty)
        let third = try server.connect()
        try third.send(TestClient.frame([1]), server)
        try server.turn { server.lane.connections.all.filter(\.timeOuts.isBlocked).count == 3 }
        #expect(try isServed())
        server.advance(milliseconds: 1_100)
        try server.turn { !reasons.isEmpty }
        server.advance(milliseconds: 5_000)
        #expect(reasons == [.memoryShort])
        #expect(server.lane.counters.refused(.memoryShort) == 1)
        #expect(try isServed())
        withExtendedLifetime([silent, [third]]) {}
    }

    @Test("Requests wait for memory, and go on when it comes back")
    func memory() throws {
        var held: [(BufferSlice, ResponseTicket)] = []
        let handler = ScriptedHandler()
        handler.arrived = { held.append(($0, $1)) }
        let limit = 12 << 20
        var settings = TransportSettings()
        settings.maximumFrameByteCount = 2 << 20
        let server = try HandTurnedServer(settings: settings, requestMemory: limit, handler)
        #expect(server.lane.requestMemory.limitByteCount == limit)
        let memory = server.lane.requestMemory
        let clients = try (0..<4).map { _ in try server.connect() }
        let body = Array(repeating: UInt8(3), count: 1_500_000)
        for client in clients {
            for _ in 0..<3 { client.queue(TestClient.frame(body)) }
        }
        var answered = 0
        while answered < 12 {
            try server.turn {
                for client in clients { client.sendQueued() }
                return !held.isEmpty
            }
            for _ in 0..<20 { server.turn() }
            #expect(memory.usedByteCount <= memory.limitByteCount)
            let (frame, ticket) = held.removeFirst()
            #expect(frame.byteCount == body.count)
            ticket.completeWithoutResponse()
            answered += 1
        }
        held = []
        #expect(answered == 12)
    }

    @Test("Reading is put off for as long as a quota says")
    func pause() throws {
        let handler = ScriptedHandler()
        var handled = 0
        handler.arrived = { frame, ticket in
            handled += 1
            ticket.complete(copying: frame.bytes)
            ticket.connection.pauseReading(milliseconds: 250)
        }
        let server = try HandTurnedServer(handler)
        let client = try server.connect()
        try client.send((0..<3).flatMap { TestClient.frame([UInt8($0)]) }, server)
        try server.turn { handled == 1 }
        for expected in 2...3 {
            for _ in 0..<10 { server.turn() }
            server.advance(milliseconds: 249)
            #expect(handled == expected - 1)
            server.advance(milliseconds: 1)
            try server.turn { handled == expected }
        }
        #expect(try client.frames(3, server) == [[0], [1], [2]])
    }

    @Test("Connections above the node's limit and the address's are refused with the setting's name")
    func limits() throws {
        var limits = ConnectionLimits.Settings(total: 3, perAddress: 2)
        let server = try HandTurnedServer(limits: limits)
        let first = try server.connect()
        let second = try server.connect()
        let refused = try TestClient(port: server.listener.address.port)
        try server.turn {
            refused.collect()
            return refused.hasEnded
        }
        #expect(
            server.sink.lines(containing: "connection refused", "limit=2", "max.connections.per.ip").count
                == 1)
        #expect(server.lane.counters.refused(.tooManyFromAddress) == 1)

        limits.overrides = [.ipv4Loopback: 10]
        server.listener.limits.settings = limits
        let third = try server.connect()
        let another = try TestClient(port: server.listener.address.port)
        try server.turn {
            another.collect()
            return another.hasEnded
        }
        #expect(server.lane.counters.refused(.tooManyConnections) == 1)

        // A connection that ends makes room for the next.
        try first.socket.finishSending()
        try server.turn { server.listener.limits.count == 2 }
        let next = try server.connect()
        try next.send(TestClient.frame([4]), server)
        #expect(try next.frames(1, server) == [[4]])
        withExtendedLifetime([second, third]) {}
    }

    @Test("Connections that come too fast wait, or are refused by their address")
    func rates() throws {
        var limits = ConnectionLimits.Settings()
        limits.rate = 2
        let server = try HandTurnedServer(limits: limits)
        let clients = try (0..<5).map { _ in try TestClient(port: server.listener.address.port) }
        // Two are accepted at once, then one each half second; no connection is refused.
        try server.turn { server.lane.counters.connectionsOpened.value == 2 }
        for expected in 3...5 {
            for _ in 0..<20 { server.turn() }
            server.advance(milliseconds: 499)
            #expect(server.lane.counters.connectionsOpened.value == expected - 1)
            server.advance(milliseconds: 1)
            try server.turn { server.lane.counters.connectionsOpened.value == expected }
        }
        withExtendedLifetime(clients) {}

        limits.rate = nil
        limits.ratePerAddress = 1000
        limits.addressRates = [.ipv4Loopback: 0.5]
        server.listener.limits.settings = limits
        server.advance(milliseconds: 10_000)
        _ = try server.connect()
        let refused = try TestClient(port: server.listener.address.port)
        try server.turn {
            refused.collect()
            return refused.hasEnded
        }
        #expect(server.lane.counters.refused(.tooFastFromAddress) == 1)
        #expect(
            server.sink.lines(containing: "limit=\"0.5 a second\"", "connection_creation_rate").count == 1)
        server.advance(milliseconds: 2000)
        _ = try server.connect()
    }
}
