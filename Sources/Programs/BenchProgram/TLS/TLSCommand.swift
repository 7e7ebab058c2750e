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
    private let directory: WorkDirectory
    private let server: MeasuredTLSServer

    static func run(_ arguments: [String]) async throws -> Int32 {
        switch try CommandLineParser(description).parse(arguments) {
        case .help(let text): print(text, terminator: "")
        case .run(let command):
            try Suite.touchMemory(byteCount: Int(command.byteCount("touch-bytes")))
            let directory = try WorkDirectory(in: command.text("directory"))
            let server = try MeasuredTLSServer(
                command.textIfGiven("server") ?? BrokerOptions().server, in: directory)
            let nanoseconds = command.duration("duration").nanoseconds
            try await TLSCommand(
                seconds: max(1, nanoseconds / 1_000_000_000), isJSON: command.flag("json"),
                directory: directory, server: server
            ).measure()
        }
        return 0
    }

    private func measure() async throws {
        for kind in [TrafficKind.produce, .consume] {
            for isSecure in [false, true] { try await measure(kind, isSecure: isSecure) }
        }
        let session = try server.handshake()
        let cipher = session.summary.contains("AES_128") ? "aes-128-gcm" : "aes-256-gcm"
        if let speed = try encryptionSpeed(cipher) {
            show("openssl speed \(cipher)", [("MB/s", speed)])
        }
        try await measureReconnects()
        try measureHandshakes(session.summary, group: session.groupName)
    }

    /// The latency of a producer while many other clients connect.
    private func measureReconnects() async throws {
        let arguments = [
            "--bootstrap", server.plainAddress, "--topic", "beside", "--rate", "1000", "--linger", "0s",
            "--duration", "\(seconds)s", "--warm-up", "0s",
        ]
        let (server, failure) = (server, Locked<(any Error)?>(nil))
        let clients = try JoinableThread(name: "reconnects") {
            dmq_nap(200_000_000)
            do { try server.reconnect(clientCount: Self.reconnectCount) } catch {
                failure.withLock { $0 = error }
            }
        }
        let result = try await TrafficOptions(.produce, arguments: arguments).makeRun().run()
        clients.join()
        if let error = failure.withLock({ $0 }) { throw error }
        show(
            "a producer beside \(Self.reconnectCount) new connections",
            [("ms at p99", Double(result.measurement.written?.latency.percentile(99) ?? 0) / 1e6)])
    }

    /// One producer or consumer of 1 KiB records.
    private func measure(_ kind: TrafficKind, isSecure: Bool) async throws {
        let topic = isSecure ? "secure" : "plain"
        var arguments = [
            "--bootstrap", isSecure ? server.secureAddress : server.plainAddress, "--topic", topic,
            "--broker-pid", "\(server.pid)", "--duration", "\(seconds)s",
        ]
        if isSecure {
            arguments += ["-X", "security.protocol=SSL", "-X", "ssl.ca.location=\(server.authorityPath)"]
        }
        let result = try await TrafficOptions(kind, arguments: arguments).makeRun().run()
        guard result.fault == nil, let flow = result.measurement.written ?? result.measurement.read else {
            throw BenchmarkError.wrongResult(result.fault ?? "nothing was measured")
        }
        let gigabytes = Double(flow.byteCount) / 1e9
        show(
            "\(kind.rawValue), \(isSecure ? "TLS" : "plain text")",
            [
                ("MB/s", flow.megabytesPerSecond),
                (
                    "s/GB of the broker's CPU time",
                    (result.measurement.broker?.total ?? 0) / max(gigabytes, 1e-9)
                ),
            ])
    }

    /// What OpenSSL's own benchmark says; nil where the program is missing.
    private func encryptionSpeed(_ cipher: String) throws -> Double? {
        let path = "\(directory.path)/speed.txt"
        let script =
            "openssl speed -seconds \(seconds) -bytes \(Self.recordByteCount) -evp \(cipher)"
            + " > \(path) 2> /dev/null"
        guard dmq_child_wait(try TestedServer.start(["/bin/sh", "-c", script])) == 0 else { return nil }
        let file = try PosixFileSystem().open(path, .read)
        let byteCount = Int(min(try file.byteCount(), 1 << 16))
        let buffer = IOBuffer(byteCount: max(byteCount, 1))
        let count = try file.read(into: buffer, 0..<byteCount, at: 0)
        let text = String(decoding: (0..<count).map { buffer.byte(at: $0) }, as: UTF8.self)
        // The last line has thousands of bytes a second, as in `AES-256-GCM  3143922.98k`.
        let last = text.split(whereSeparator: \.isWhitespace).last { $0.hasSuffix("k") }
        return last.flatMap { Double($0.dropLast()) }.map { $0 / 1000 }
    }

    private func measureHandshakes(_ summary: String, group: String?) throws {
        let clock = SystemClock()
        let before = try ProcessorTime.of(pid: server.pid)
        let start = clock.monotonicNanoseconds()
        let end = start + seconds * 1_000_000_000
        let counts = Locked((done: 0, failed: 0))
        let server = server
        WorkerThreads.forEach(Self.handshakeThreads, threads: Self.handshakeThreads, name: "handshakes") {
            _ in
            while clock.monotonicNanoseconds() < end,
                counts.withLock({ $0.done + $0.failed < Self.handshakeLimit })
            {
                let isDone = (try? server.handshake()) != nil
                counts.withLock { if isDone { $0.done += 1 } else { $0.failed += 1 } }
            }
        }
        let elapsed = Double(clock.monotonicNanoseconds() - start) / 1e9
        let broker = try ProcessorTime.of(pid: server.pid) - before
        let (done, failed) = counts.withLock { $0 }
        guard failed == 0, done > 0 else { throw BenchmarkError.wrongResult("\(failed) handshakes failed") }
        show(
            "handshakes, \(summary) \(group ?? "")",
            [
                ("a second", Double(done) / elapsed),
                ("ms of the broker's CPU time", broker.total * 1000 / Double(done)),
            ])
    }

    private func show(_ name: String, _ values: [(unit: String, value: Double)]) {
        if isJSON {
            var json = JSONText()
            json.object { json in
                json.field("benchmark", name)
                for entry in values { json.field(entry.unit, entry.value) }
            }
            return print(json.text)
        }
        let texts = values.map { "\(DecimalText.format($0.value, significantDigits: 3)) \($0.unit)" }
        print("\(name): \(texts.joined(separator: ", "))")
    }
}
