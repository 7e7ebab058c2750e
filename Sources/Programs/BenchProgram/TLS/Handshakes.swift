import CBaseline
import SystemIO

/// Clients that connect to the TLS listener of the first node, and do nothing but the handshake.
struct Handshakes: Sendable {
    private let port: UInt16
    private let context: TLSContext

    init(with cluster: TestedCluster) throws {
        let authority = try cluster.directory.read(cluster.authorityPath)
        var configuration = TLSConfiguration()
        configuration.truststore = .pem(TLSSource(setting: "ca", bytes: Array(authority.utf8)), key: nil)
        context = try .client(configuration)
        port = UInt16(clamping: cluster.ports[0].secure)
    }

    /// Opens many connections, begins all their handshakes, and waits until all are secured.
    func reconnect(clientCount: Int) throws {
        var waiting = try (0..<clientCount).map { _ in
            let socket = try Socket.connect(port: port)
            try socket.setNonBlocking()
            return TLSSession(context, on: socket, hostName: "127.0.0.1")
        }
        while !waiting.isEmpty {
            waiting = try waiting.filter { session in
                let progress = session.proceed()
                if case .failed(let failure) = progress { throw BenchmarkError.broker(failure.reason) }
                return progress != .done
            }
            dmq_nap(10_000_000)
        }
    }

    /// Connects, and waits until the handshake is done. Any thread.
    func handshake() throws -> TLSSession {
        let socket = try Socket.connect(port: port)
        let session = TLSSession(context, on: socket, hostName: "127.0.0.1")
        guard session.proceed() == .done else {
            throw BenchmarkError.broker(session.failure?.reason ?? "the handshake was not finished")
        }
        return session
    }
}
