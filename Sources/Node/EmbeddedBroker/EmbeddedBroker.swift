internal import Base
internal import Broker
internal import RecordFormat
internal import Settings
internal import SystemIO

/// A dmq node inside the process of a test, on a free port of 127.0.0.1 and with a temporary directory.
///
///     let broker = try await EmbeddedBroker()
///     let client = try Client(ClientConfiguration(bootstrapServers: [broker.address]))
///     ...
///     await client.close()
///     await broker.stop()
///
/// It behaves like `dmq server`, with defaults for tests: topics have one partition, groups rebalance
/// at once, and records are acknowledged before they are on stable storage.
public final class EmbeddedBroker: Sendable {
    /// `host:port` for clients.
    public let address: String
    private let node: BrokerNode
    private let directory: String
    private let clock: AdvancingClock
    private let isStopped = Locked(false)
    /// Keeps the node from stopping while `advanceTime` waits for its timers.
    private let running = HandLock()

    private static let defaults: [(key: String, value: String)] = [
        ("listeners", "PLAINTEXT://127.0.0.1:0"), ("dmq.lanes", "1"), ("num.partitions", "1"),
        ("dmq.ack.durability", "page-cache"), ("group.initial.rebalance.delay.ms", "0"),
        ("group.consumer.heartbeat.interval.ms", "100"),
        ("group.consumer.min.heartbeat.interval.ms", "100"),
        ("offsets.topic.num.partitions", "1"), ("transaction.state.log.num.partitions", "1"),
    ]

    /// A node that decides alone starts in milliseconds. One whose settings name other nodes would wait for
    /// them.
    private static let startNanoseconds: UInt64 = 30_000_000_000

    /// Starts the node, and waits until it serves clients.
    /// - Parameter settings: as in `server.properties`; they replace the defaults.
    public init(settings: [String: String] = [:]) async throws(EmbeddedBrokerError) {
        let (high, low) = SystemRandom.identifier()
        let folder = ProcessEnvironment.value("TMPDIR") ?? "/tmp"
        let directory = "\(folder)/dmq-\(UniqueID(high: high, low: low))"
        self.directory = directory
        let clock = AdvancingClock()
        self.clock = clock
        let pairs = Self.defaults + settings.map { ($0.key, $0.value) }
        let started: Result<(BrokerNode, String), EmbeddedBrokerError> = await Self.onThread {
            do {
                try PosixFileSystem().createDirectory(directory)
                let values = try SettingValues.starting(file: nil, commandLine: pairs).values
                let node = try BrokerNode(
                    BrokerConfiguration(
                        values, directoryPaths: [directory], coreCount: 1,
                        memoryByteCount: Machine.memoryByteCount),
                    fileSystem: PosixFileSystem(), timeSource: clock, logger: .silent)
                try node.start()
                let deadline = clock.monotonicNanoseconds() + Self.startNanoseconds
                let pause = Pause()
                while !node.isServing && clock.monotonicNanoseconds() < deadline {
                    pause.wait(nanoseconds: 500_000)
                }
                guard node.isServing, let address = node.ownEndpoint else {
                    node.stop()
                    throw EmbeddedBrokerError(description: "the settings keep the node from serving clients")
                }
                return .success((node, address))
            } catch {
                Self.remove(directory)
                return .failure(EmbeddedBrokerError(description: "\(error)"))
            }
        }
        (node, address) = try started.get()
    }

    /// The node's time in milliseconds since 1970, for the timestamps of records after `advanceTime`.
    public var wallClockMilliseconds: Int64 { clock.wallClockMilliseconds() }

    /// The controller takes a larger step for a pause of its process, and extends all sessions.
    private static let stepMilliseconds: Int64 = 1_000
    /// The longest session lasts an hour. Earlier time is skipped in one step.
    private static let steppedMilliseconds: Int64 = 3_610_000

    /// Moves the node's clock forward, so that a test need not wait for retention or for the time-outs of
    /// transactions, group members and sessions. The clock keeps running, and those of clients do not change.
    ///
    /// When the call returns, the timers that became due have fired. Writes that they have started may still
    /// be under way.
    public func advanceTime(by duration: Duration) async {
        invariant(duration >= .zero, "time cannot go back by \(duration)")
        await Self.onThread { [self] in
            running.withLock {
                var left = Int64((duration / .milliseconds(1)).rounded(.up))
                while left > 0 && !isStopped.withLock({ $0 }) {
                    let step = max(left - Self.steppedMilliseconds, min(left, Self.stepMilliseconds))
                    clock.advance(milliseconds: step)
                    node.fireDueTimers()
                    left -= step
                }
            }
        }
    }

    /// Stops the node and deletes its directory. Clients lose their connections.
    public func stop() async {
        let isFirst = isStopped.withLock { stopped in
            defer { stopped = true }
            return !stopped
        }
        if !isFirst { return }
        await Self.onThread { [self] in
            running.withLock { node.stop() }
            Self.remove(directory)
        }
    }

    /// Runs `body`, which may block, outside of the threads of tasks.
    private static func onThread<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value {
        let threads = WorkerThreads(limit: 1, name: "dmq-embedded")
        let value = await withCheckedContinuation { continuation in
            let isTaken = (try? threads.submit { continuation.resume(returning: body()) }) ?? false
            if !isTaken { continuation.resume(returning: body()) }
        }
        threads.finish()
        return value
    }

    /// Deletes a directory with its content as far as possible.
    private static func remove(_ path: String) {
        let files = PosixFileSystem()
        for entry in (try? files.contents(ofDirectory: path)) ?? [] {
            let inner = "\(path)/\(entry.name)"
            if entry.kind == .directory { remove(inner) } else { try? files.remove(inner) }
        }
        try? files.removeDirectory(path)
    }
}

/// Why an embedded broker does not start: an invalid setting, or what the operating system refuses.
public struct EmbeddedBrokerError: Error, Sendable, CustomStringConvertible {
    public let description: String
}
