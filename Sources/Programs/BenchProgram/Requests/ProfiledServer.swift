import CBaseline
import SystemIO

/// A server that runs under valgrind, which counts what it does in user space.
final class ProfiledServer {
    let port: Int32
    private let child: OpaquePointer
    private let path: String
    private var dumpCount = 0

    /// One lane, so that no work is handed from one to another by chance; and epoll, because valgrind does
    /// not know all of io_uring. Plans of the balancer, probes of the disk and samples for the console's
    /// charts would count as requests' work.
    private static let settings = [
        "dmq.lanes=1", "dmq.io.back.end=epoll", "dmq.log.level=error", "dmq.balancer.enable=false",
        "dmq.disk.timeout.ms=3600000", "dmq.http.enabled=false",
    ]
    /// Periodic work that visits all partitions. On a slow machine it would begin during the run, and count
    /// towards the requests of that moment.
    private static let postponedIntervals = [
        "log.flush.offset.checkpoint.interval.ms", "log.flush.start.offset.checkpoint.interval.ms",
        "replica.high.watermark.checkpoint.interval.ms", "log.retention.check.interval.ms",
        "leader.imbalance.check.interval.seconds",
    ]

    init(_ options: BrokerOptions, _ directory: WorkDirectory) throws {
        path = try directory.makeDirectory("profile")
        // Valgrind does not read all that Swift says for debuggers.
        let program = "\(path)/dmq"
        try Self.run(["objcopy", "--strip-debug", options.server, program], package: "binutils")
        var settings = Self.settings + Self.postponedIntervals.map { "\($0)=86400000" }
        settings += ["dmq.ack.durability=\(options.durability.rawValue)"] + options.settings
        let command =
            [
                "DMQ_VALGRIND=1", "valgrind", "--quiet", "--tool=callgrind",
                "--callgrind-out-file=\(path)/profile", program, "server", "--listen", "127.0.0.1:0",
                "--data-dir", "\(path)/data",
            ] + settings.flatMap { ["--set", $0] }
        child = try TestedServer.start(["/usr/bin/env"] + command)
        port = dmq_child_port(child)
        guard port > 0 else {
            // All properties are set, so `deinit` runs and ends the child.
            throw BenchmarkError.broker("dmq does not start under valgrind (package valgrind)")
        }
    }

    deinit { _ = dmq_child_end(child, 1) }

    func makeTopic(_ name: String, partitionCount: Int, _ options: BrokerOptions) throws {
        try Self.run([
            options.server, "topic", "create", name, "--partitions", "\(partitionCount)", "-b",
            "127.0.0.1:\(port)",
        ])
    }

    /// Keeps a topic's records in the page cache. Some kernels evict idle pages within seconds, and after one
    /// load from the disk the server verifies the rest of that segment.
    func pinRecords(of topic: String, partitionCount: Int) throws {
        for partition in 0..<partitionCount {
            let folder = "\(path)/data/\(topic)-\(partition)"
            for entry in try PosixFileSystem().contents(ofDirectory: folder)
            where entry.name.hasSuffix(".log") {
                dmq_pin_file("\(folder)/\(entry.name)")
            }
        }
    }

    /// What the server did since this was called last.
    func takeProfile() throws -> CallProfile {
        // It reports what it does on the standard error.
        let dump = "callgrind_control --dump \(dmq_child_pid(child)) 2>/dev/null"
        try Self.run(["sh", "-c", dump], package: "valgrind")
        dumpCount += 1
        let file = try PosixFileSystem().open("\(path)/profile.\(dumpCount)", .read)
        let byteCount = Int(try file.byteCount())
        let buffer = IOBuffer(byteCount: max(byteCount, 1))
        let count = try file.read(into: buffer, 0..<byteCount, at: 0)
        return CallProfile(
            parsing: String(decoding: [UInt8](copying: buffer.bytes(0..<count)), as: UTF8.self))
    }

    private static func run(_ command: [String], package: String? = nil) throws {
        let status = dmq_child_wait(try TestedServer.start(["/usr/bin/env"] + command))
        if status == 0 { return }
        let hint = package.map { "; it comes with the Debian package \($0)" } ?? ""
        throw BenchmarkError.broker("\(command[0]) ended with status \(status)\(hint)")
    }
}
