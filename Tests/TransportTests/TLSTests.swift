import Base
import SimulationKit
import SystemIO
import Testing

@testable import Transport

/// Certificates of one CA, made once for all tests.
private struct TestKeys: Sendable {
    let ca: TLSSource
    let node: CertificateAuthority.Issued
    let expired: CertificateAuthority.Issued
    let client: CertificateAuthority.Issued

    static let known = Result { try TestKeys() }
    static let foreign = Result { try TestKeys() }

    private init() throws {
        let authority = try CertificateAuthority(name: "CA", days: 10)
        ca = TLSSource(setting: "ca", bytes: Array(authority.pem.certificate.utf8))
        node = try authority.issue("node", .node(hosts: ["localhost", "127.0.0.1"]), days: 10)
        expired = try authority.issue("old", .client, days: -1)
        client = try authority.issue("alice", .client, days: 10)
    }

    private static func store(_ issued: CertificateAuthority.Issued) -> TLSStore {
        .pem(TLSSource(setting: "key", bytes: Array((issued.certificate + issued.key).utf8)), key: nil)
    }

    func server(
        _ certificates: TLSConfiguration.ClientCertificates = .ignored,
        versions: ClosedRange<TLSVersion> = .tls12 ... .tls13
    ) throws -> TLSKeys {
        var configuration = TLSConfiguration()
        configuration.keystore = Self.store(node)
        configuration.truststore = .pem(ca, key: nil)
        configuration.clientCertificates = certificates
        configuration.versions = versions
        return TLSKeys(try .server(configuration))
    }

    func security(
        _ issued: CertificateAuthority.Issued? = nil, hostName: String = "localhost"
    ) throws -> ConnectionSecurity {
        var configuration = TLSConfiguration()
        configuration.keystore = issued.map(Self.store)
        configuration.truststore = .pem(ca, key: nil)
        return ConnectionSecurity(try .client(configuration), hostName: hostName)
    }
}

@Suite("TLS between socket and frames")
struct TLSTests {
    typealias Delegate = RPCChannelTests.Delegate
    private let keys = TestKeys.known

    private func payload(_ bytes: [UInt8]) -> OutboundPayload {
        OutboundPayload(BufferSlice(IOBuffer(copying: bytes)))
    }

    /// How a connection with these keys ends, or nil if a frame goes to the server and back.
    private func outcome(
        _ server: HandTurnedServer, _ security: ConnectionSecurity?
    ) throws -> CloseReason? {
        let delegate = Delegate()
        let channel = try RPCChannel(
            to: server.listener.address, on: server.lane, security: security, delegate: delegate)
        channel.send(payload([1, 2, 3]))
        try server.turn { delegate.frames.count == 1 || delegate.reason != nil }
        if delegate.reason == nil { #expect(delegate.frames == [[1, 2, 3]]) }
        let reason = delegate.reason
        channel.close()
        try server.turn { server.lane.connections.count == 0 }
        return reason
    }

    @Test(
        "frames of all sizes go both ways, with each version", arguments: TLSVersion.allCases)
    func echo(version: TLSVersion) throws {
        let keys = try keys.get()
        let server = try HandTurnedServer(tls: try keys.server(versions: version...version))
        let delegate = Delegate()
        let channel = try RPCChannel(
            to: server.listener.address, on: server.lane, security: try keys.security(), delegate: delegate)
        var expected: [[UInt8]] = []
        // The period is a prime, so that bytes in the place of another TLS record differ.
        var pattern = Array(UInt8(0)..<251)
        while pattern.count < 400_000 { pattern += pattern }
        for number in 0..<300 {
            let body = Array(pattern[number..<number + number * number * 4])
            expected.append(body)
            #expect(channel.send(payload(body)))
            if number % 50 == 0 { server.turn() }
        }
        try server.turn { delegate.frames.count == expected.count || delegate.reason != nil }
        #expect(delegate.frames == expected)
        channel.close()
        try server.turn { server.lane.connections.count == 0 }
    }

    @Test("a request does not wait for the handshakes of a crowd")
    func crowd() throws {
        let keys = try keys.get()
        let server = try HandTurnedServer(tls: try keys.server())
        let security = try keys.security()
        func connect(_ delegate: Delegate) throws -> RPCChannel {
            let channel = try RPCChannel(
                to: server.listener.address, on: server.lane, security: security, delegate: delegate)
            channel.send(payload([1]))
            return channel
        }
        let (early, late) = (Delegate(), Delegate())
        let first = try connect(early)
        try server.turn { early.frames.count == 1 }
        let others = try (0..<100).map { _ in try connect(late) }
        try server.turn { server.lane.connections.count == 202 }
        first.send(payload([2]))
        try server.turn { early.frames.count == 2 }
        #expect(!server.lane.handshakes.isEmpty && late.frames.count < 50)
        try server.turn { late.frames.count == 100 }
        for channel in others + [first] { channel.close() }
        try server.turn { server.lane.connections.count == 0 }
    }

    @Test("a connection takes its TLS session along to another lane")
    func moves() throws {
        let keys = try keys.get()
        let server = try HandTurnedServer(tls: try keys.server(), laneCount: 2)
        server.answerOnNamedLanes()
        let delegate = Delegate()
        let channel = try RPCChannel(
            to: server.listener.address, on: server.lane, security: try keys.security(), delegate: delegate)
        for (number, lane) in ([1, 1, 0, 1] as [UInt8]).enumerated() {
            channel.send(payload([lane]))
            try server.turn { delegate.frames.count > number || delegate.reason != nil }
            #expect(delegate.frames.last == [lane, lane])
        }
        channel.close()
        try server.turn { server.lanes.allSatisfy { $0.connections.count == 0 } }
    }

    @Test("parts of files and bytes arrive in their order while the receiver is slow")
    func files() throws {
        let directory = try TemporaryDirectory()
        let content = (0..<500_000).map { UInt8(truncatingIfNeeded: $0 &* 31 &+ $0 >> 8) }
        let file = try PosixFileSystem().open(directory.file("a"), .createNew)
        try file.write([BufferSlice(IOBuffer(copying: content))], at: 0)
        var random = SeededGenerator(seed: 7)
        var expected: [[UInt8]] = []
        let handler = ScriptedHandler()
        handler.arrived = { _, ticket in
            var payload = OutboundPayload()
            var body: [UInt8] = []
            for _ in 0..<Int.random(in: 0...6, using: &random) {
                let count = [0, 1, 700, 17_000, 200_000].randomElement(using: &random) ?? 0
                let position = Int.random(in: 0...(content.count - count), using: &random)
                if Bool.random(using: &random) {
                    payload.append(FileRegion(file, position: Int64(position), byteCount: count))
                } else {
                    payload.append(
                        BufferSlice(IOBuffer(copying: Array(content[position..<(position + count)]))))
                }
                body += content[position..<(position + count)]
            }
            expected.append(body)
            ticket.complete(payload)
        }
        var settings = TransportSettings()
        settings.socket = SocketOptions(sendBufferByteCount: 32768, receiveBufferByteCount: 32768)
        let keys = try keys.get()
        let server = try HandTurnedServer(settings: settings, tls: try keys.server(), handler)
        let delegate = Delegate()
        let channel = try RPCChannel(
            to: server.listener.address, on: server.lane, settings: settings,
            security: try keys.security(hostName: "127.0.0.1"), delegate: delegate)
        for _ in 0..<80 { channel.send(payload([1])) }
        try server.turn { delegate.frames.count == 80 || delegate.reason != nil }
        #expect(delegate.frames == expected)
    }

    @Test("certificates that are not valid are refused by the client, with the reason on both sides")
    func servers() throws {
        let (keys, foreign) = (try keys.get(), try TestKeys.foreign.get())
        let server = try HandTurnedServer(tls: try keys.server())
        #expect(try outcome(server, try keys.security()) == nil)
        func reason(_ security: ConnectionSecurity) throws -> String {
            guard case .tlsFailed(let failure) = try outcome(server, security) else { return "" }
            #expect(failure.isLasting)
            return failure.reason
        }
        #expect(
            try reason(foreign.security()) == "the server's certificate is not from a CA in the truststore")
        #expect(
            try reason(keys.security(hostName: "elsewhere.example"))
                == "the server's certificate is not for elsewhere.example")
        #expect(
            try reason(keys.security(hostName: "127.0.0.2"))
                == "the server's certificate is not for 127.0.0.2")
        #expect(server.sink.lines(containing: "TLS handshake failed", "does not trust the CA").count >= 1)
        #expect(server.lane.counters.refused(.tlsFailed) == 6)
    }

    @Test(
        "clients need a certificate where the listener requires one, and its subject is known",
        arguments: TLSVersion.allCases)
    func clients(version: TLSVersion) throws {
        let (keys, foreign) = (try keys.get(), try TestKeys.foreign.get())
        var subjects: [String?] = []
        let handler = ScriptedHandler()
        handler.opened = { subjects.append($0.peerSubject?.name) }
        let server = try HandTurnedServer(
            tls: try keys.server(.required, versions: version...version), handler)
        #expect(try outcome(server, try keys.security(keys.client)) == nil)
        #expect(subjects == ["CN=alice"])
        #expect(try outcome(server, try keys.security()) != nil)
        #expect(
            server.sink.lines(containing: "TLS handshake failed", "the client has no certificate").count == 1)
        #expect(try outcome(server, try keys.security(foreign.client)) != nil)
        #expect(
            server.sink.lines(containing: "TLS handshake failed", "not from a CA in the truststore").count
                == 1)
        #expect(subjects.count == 1)
        let error = #expect(throws: TLSConfigurationError.self) { _ = try keys.security(keys.expired) }
        #expect(error?.description.contains("the certificate has expired") ?? false)
    }

    @Test("plain text at a listener with TLS and the reverse get a line in the log that says so")
    func mixed() throws {
        let keys = try keys.get()
        let secure = try HandTurnedServer(tls: try keys.server())
        #expect(try outcome(secure, nil) != nil)
        #expect(secure.sink.lines(containing: "TLS is required here", "security.protocol=SSL").count == 1)
        let plain = try HandTurnedServer()
        #expect(try outcome(plain, try keys.security()) != nil)
        #expect(plain.sink.lines(containing: "TLS is not configured here").count == 1)
    }

    @Test("a handshake that is not finished in time ends")
    func slow() throws {
        let server = try HandTurnedServer(tls: try keys.get().server())
        let client = try server.connect()
        // The beginning of a record whose rest does not come.
        try client.send([0x16, 0x03, 0x01, 0x02, 0x00, 0x01], server)
        for _ in 0..<5 { server.turn() }
        server.advance(milliseconds: 29_900)
        #expect(server.lane.connections.count == 1)
        server.advance(milliseconds: 300)
        #expect(server.lane.connections.count == 0)
        #expect(server.sink.lines(containing: "TLS handshake failed", "not finished in time").count == 1)
    }

    @Test("new connections use new keys, and open ones stay as they are")
    func replacement() throws {
        let (keys, foreign) = (try keys.get(), try TestKeys.foreign.get())
        let current = try keys.server()
        let server = try HandTurnedServer(tls: current)
        let delegate = Delegate()
        let channel = try RPCChannel(
            to: server.listener.address, on: server.lane, security: try keys.security(), delegate: delegate)
        try server.turn { delegate.isConnected }
        current.current = try foreign.server().current
        channel.send(payload([5]))
        try server.turn { delegate.frames.count == 1 || delegate.reason != nil }
        #expect(delegate.frames == [[5]])
        channel.close()
        #expect(try outcome(server, try foreign.security()) == nil)
        #expect(try outcome(server, try keys.security()) != nil)
    }
}
