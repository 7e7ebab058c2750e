import Base
import CBaseline
import SystemIO

/// A `dmq server` with a listener for plain text and one for TLS, until the object is released.
final class MeasuredTLSServer: @unchecked Sendable {
    // @unchecked: nothing changes but the child process, which ends once, with the object.

    let plainAddress: String
    let secureAddress: String
    /// The file with the CA that clients trust.
    let authorityPath: String
    let pid: Int
    private let port: UInt16
    private let child: OpaquePointer
    /// Has started the server, which the kernel ends together with this thread.
    private let starter: JoinableThread
    private let end = Pause()
    private let context: TLSContext

    /// - Parameter work: for certificates and data.
    init(_ program: String, in work: WorkDirectory) throws {
        let directory = work.path
        let authority = try CertificateAuthority(name: "dmq-bench", days: 1)
        let node = try authority.issue("node", .node(hosts: ["127.0.0.1"]), days: 1)
        authorityPath = "\(directory)/ca.pem"
        let keyPath = "\(directory)/node.pem"
        try work.write(authority.pem.certificate, to: authorityPath)
        try work.write(node.certificate + node.key, to: keyPath)
        var configuration = TLSConfiguration()
        configuration.truststore = .pem(
            TLSSource(setting: "ca", bytes: Array(authority.pem.certificate.utf8)), key: nil)
        context = try .client(configuration)
        // A port that was just free, and is again.
        port = try Socket.listen().port()
        let settings = [
            "listeners=PLAIN://127.0.0.1:0,SECURE://127.0.0.1:\(port)",
            "listener.security.protocol.map=PLAIN:PLAINTEXT,SECURE:SSL", "ssl.keystore.location=\(keyPath)",
            "dmq.log.level=warn", "dmq.ack.durability=page-cache",
        ]
        let command =
            [program, "server", "--data-dir", "\(directory)/data"] + settings.flatMap { ["--set", $0] }
        let started = Locked<UInt?>(nil)
        let (isDone, end) = (Pause(), end)
        starter = try JoinableThread(name: "bench-server") {
            started.withLock { $0 = (try? TestedServer.start(command)).map { UInt(bitPattern: $0) } }
            isDone.end()
            end.wait(nanoseconds: .max)
        }
        isDone.wait(nanoseconds: .max)
        guard let found = started.withLock({ $0 }), let child = OpaquePointer(bitPattern: found) else {
            end.end()
            throw BenchmarkError.broker("\(program) did not start")
        }
        self.child = child
        let plainPort = dmq_child_port(child)
        plainAddress = "127.0.0.1:\(plainPort)"
        secureAddress = "127.0.0.1:\(port)"
        pid = Int(dmq_child_pid(child))
        guard plainPort > 0 else {
            throw BenchmarkError.broker("\(program) did not start")
        }
    }

    deinit {
        _ = dmq_child_end(child, 1)
        end.end()
        starter.join()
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
