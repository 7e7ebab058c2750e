import Base
import CBaseline
internal import CommandLineKit
import DMQClient
import LoadGenerator
import SystemIO
internal import TextFormats

/// `dmq-bench tls`: what encryption costs a broker.
struct TLSCommand {
    static let description = CommandDescription(
        name: "dmq-bench tls",
        summary: "Compares dmq server with and without TLS, and measures the rate of handshakes.",
        options: [
            CommandOption("duration", .duration, default: "5s", summary: "length of each measurement"),
            CommandOption(
                "directory", .text, placeholder: "PATH", default: ".", summary: "where files are written"),
            CommandOption(
                "server", .text, placeholder: "PATH",
                summary: "the dmq executable to measure [next to dmq-bench]"),
            CommandOption(
                "touch-bytes", .byteCount, default: "0",
                summary: "memory to touch first, as unused pages are slow; at most half of the free memory"),
            CommandOption("json", .flag, summary: "print JSON, one object per line"),
        ],
        examples: [CommandExample("dmq-bench tls --duration 10s", "longer runs")],
        notes: [
            "Producer and consumer use dmq's client and run on the same machine. The upper limit per core "
                + "is `openssl speed`, which encrypts in memory with one thread and the same cipher."
        ])

    private static let handshakeThreads = 4
    private static let reconnectCount = 1000
    /// Each takes a port, which the kernel keeps for a minute.
    private static let handshakeLimit = 20_000
    /// The longest record of TLS.
    private static let recordByteCount = 16 << 10

    private let seconds: UInt64
    private let isJSON: Bool
    private let server: TestedCluster
    private let clients: Handshakes

    init(_ command: ParsedCommand) throws {
        try Suite.touchMemory(byteCount: Int(command.byteCount("touch-bytes")))
        seconds = max(1, command.duration("duration").nanoseconds / 1_000_000_000)
        isJSON = command.flag("json")
        server = try ClusterPlan(
            server: command.textIfGiven("server") ?? ClusterPlan.neighbour, durability: .pageCache,
            hasTLS: true, directory: command.text("directory")
        ).start()
        clients = try Handshakes(with: server)
    }

    func run() async throws {
        for kind in [TrafficKind.produce, .consume] {
            for isSecure in [false, true] { try await measure(kind, isSecure: isSecure) }
        }
        let session = try clients.handshake()
        let cipher = session.summary.contains("AES_128") ? "aes-128-gcm" : "aes-256-gcm"
        if let speed = try encryptionSpeed(cipher) {
            show("openssl speed \(cipher)", [("MB/s", speed)])
        }
        try measureReconnects()
        try measureHandshakes(session.summary, group: session.groupName)
    }

    /// The latency of a producer while many other clients connect.
    private func measureReconnects() throws {
        let arguments = [
            "--topic", "beside", "--rate", "1000", "--linger", "0s", "--duration", "\(seconds)s",
            "--warm-up", "0s",
        ]
        let load = try BenchmarkLoad(.produce, arguments: server.access(isSecure: false) + arguments)
        let sample = try GeneratedLoad.measure(load, on: server) {
            dmq_nap(200_000_000)
            try clients.reconnect(clientCount: Self.reconnectCount)
        }
        show(
            "a producer beside \(Self.reconnectCount) new connections",
            [("ms at p99", Double(sample.operationLatency.percentile(99)) / 1e6)])
    }

    /// One producer or consumer of 1 KiB records.
    private func measure(_ kind: TrafficKind, isSecure: Bool) async throws {
        let arguments =
            server.access(isSecure: isSecure) + [
                "--topic", isSecure ? "secure" : "plain", "--duration", "\(seconds)s",
                "--broker-pid", "\(server.children[0].pid)",
            ]
        let result = try await BenchmarkLoad(kind, arguments: arguments).makeRun().run()
        guard result.fault == nil, let flow = result.measurement.written ?? result.measurement.read else {
            throw BenchmarkError.wrongResult(result.fault ?? "nothing was measured")
        }
        let cost = (result.measurement.broker?.total ?? 0) * 1e9 / Double(max(flow.byteCount, 1))
        show(
            "\(kind.rawValue), \(isSecure ? "TLS" : "plain text")",
            [("MB/s", flow.megabytesPerSecond), ("s/GB of the broker's CPU time", cost)])
    }

    /// What OpenSSL's own benchmark says; nil where the program is missing.
    private func encryptionSpeed(_ cipher: String) throws -> Double? {
        let path = "\(server.directory.path)/speed.txt"
        let script =
            "openssl speed -seconds \(seconds) -bytes \(Self.recordByteCount) -evp \(cipher)"
            + " > \(path) 2> /dev/null"
        guard try ChildProcess(["/bin/sh", "-c", script]).wait() == 0 else { return nil }
        let text = try server.directory.read(path)
        // The last line has thousands of bytes a second, as in `AES-256-GCM  3143922.98k`.
        let last = text.split(whereSeparator: \.isWhitespace).last { $0.hasSuffix("k") }
        return last.flatMap { Double($0.dropLast()) }.map { $0 / 1000 }
    }

    private func measureHandshakes(_ summary: String, group: String?) throws {
        let end = dmq_nanoseconds() + seconds * 1_000_000_000
        let counts = Locked((done: 0, failed: 0))
        let sample = server.measured { [clients] _ in
            WorkerThreads.forEach(Self.handshakeThreads, threads: Self.handshakeThreads, name: "handshakes") {
                _ in
                while dmq_nanoseconds() < end, counts.withLock({ $0.done + $0.failed < Self.handshakeLimit })
                {
                    let isDone = (try? clients.handshake()) != nil
                    counts.withLock { if isDone { $0.done += 1 } else { $0.failed += 1 } }
                }
            }
        }
        let (done, failed) = counts.withLock { $0 }
        guard failed == 0, done > 0 else { throw BenchmarkError.wrongResult("\(failed) handshakes failed") }
        show(
            "handshakes, \(summary) \(group ?? "")",
            [
                ("a second", Double(done) / sample.seconds),
                ("ms of the broker's CPU time", sample.cpuNanoseconds / 1e6 / Double(done)),
            ])
    }

    private func show(_ name: String, _ values: [(unit: String, value: Double)]) {
        if isJSON {
            return printJSON { json in
                json.field("benchmark", name)
                for entry in values { json.field(entry.unit, entry.value) }
            }
        }
        let texts = values.map { "\(DecimalText.format($0.value, significantDigits: 3)) \($0.unit)" }
        print("\(name): \(texts.joined(separator: ", "))")
    }
}
