import KafkaProtocol
import NodeLinks
import SystemIO
import Testing

@testable import Transport

/// The tests play the other node, and move the clock by hand.
@Suite("Time-outs of links to nodes")
final class LinkTimeOutTests {
    private let server: HandTurnedServer
    private let link: NodeLink
    private let peer: TestClient
    private let resolver = NameResolver()

    init() throws {
        server = try HandTurnedServer(requestMemory: 8 << 20)
        let listener = try Socket.listen()
        var configuration = LinkConfiguration(clientID: "test")
        configuration.connectMilliseconds = 1_000
        link = NodeLink(
            NodeAddress(host: "127.0.0.1", port: try listener.port()), nodeID: nil, server.lane,
            configuration, resolver, seed: 1)
        link.prepare()
        peer = try TestClient(try listener.accept())
        try peer.socket.setNoDelay(true)
    }

    deinit { link.close() }

    private func deliver(_ bytes: some Sequence<UInt8>) throws {
        let before = server.lane.counters.bytesIn.value
        try peer.send(Array(bytes), server)
        try server.turn { server.lane.counters.bytesIn.value > before }
    }

    /// Answers ApiVersions twice, as an old broker does.
    private func open(stepMilliseconds: Int64 = 0) throws {
        for code in [ErrorCode.unsupportedVersion, .none] {
            let correlationID = try #require(try peer.frames(1, server).first)[4..<8]
            server.advance(milliseconds: stepMilliseconds)
            if link.isPausing { return }
            // Version 0, with one API: Fetch in version 4.
            let header: [UInt8] = correlationID + [0, UInt8(code.rawValue)]
            try deliver(TestClient.frame(header + [0, 0, 0, 1, 0, 1, 0, 4, 0, 4]))
        }
    }

    private func fetch() throws {
        try open()
        link.send(
            TypedExchange(FetchRequest(), versions: 4...4, pieces: [], milliseconds: 1_000, sent: nil) { _ in
            })
        try #require(try peer.frames(1, server).count == 1)
    }

    @Test("each step of opening has its own time-out", arguments: [900, 1_100])
    func opening(stepMilliseconds: Int64) throws {
        try open(stepMilliseconds: stepMilliseconds)
        #expect(link.isReady == (stepMilliseconds < 1_000))
    }

    @Test("a response that waits for memory is not silent until it has got some")
    func memory() throws {
        try fetch()
        let shares = server.lane.requestMemory[.node]
        var taken: [IOBuffer] = []
        while let buffer = shares.acquire(byteCount: 1 << 19) { taken.append(buffer) }
        try deliver([0, 8, 0, 0])
        try #require(shares.hasWaiters)
        for _ in 0..<5 { server.advance(milliseconds: 900) }
        taken.removeAll()
        server.turn()
        server.advance(milliseconds: 900)
        #expect(link.openCount == 1)
        server.advance(milliseconds: 200)
        #expect(link.openCount == 0)
    }

    @Test("pushes extend a request only by the time that they take", arguments: [false, true])
    func pushes(areSlow: Bool) throws {
        link.pushed = { _ in }
        try fetch()
        let push = TestClient.frame([255, 255, 255, 255, 1, 2])
        for _ in 0..<5 where link.isReady {
            try deliver(push.dropLast())
            if areSlow { server.advance(milliseconds: 600) }
            try deliver(push.suffix(1))
            if !areSlow { server.advance(milliseconds: 600) }
        }
        #expect(link.openCount == (areSlow ? 1 : 0))
    }
}
