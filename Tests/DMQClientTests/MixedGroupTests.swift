import DMQClient
import EmbeddedBroker
import Foundation
import Testing

/// Groups with members of several libraries: this package's client in the process of the test, librdkafka and
/// kafka-python in processes of their own (`SystemTests/scripts/groups.py`).
@Suite("Groups with the Swift client", .serialized)
struct MixedGroupTests {
    enum Kind: String, CaseIterable {
        case eager, cooperative, consumer

        var libraries: [String] {
            self == .consumer ? ["confluent-consumer"] : ["confluent", "kafka-python"]
        }
    }

    /// Where `groups.py` reads.
    private static let (topic, group, partitionCount) = ("numbers", "readers", 6)

    /// What all members have read.
    private final class Readings: @unchecked Sendable {
        // @unchecked: everything that changes is touched with the lock held.

        struct State {
            /// `partition offset` for each record.
            var lines: [String] = []
            /// The partitions of the Swift client.
            var partitions: Set<TopicPartition> = []
        }

        private struct Waiter {
            let condition: (State) -> Bool
            let continuation: CheckedContinuation<Void, Never>
        }

        private let lock = NSLock()
        private var state = State()
        private var waiters: [Waiter] = []

        var lines: [String] { lock.withLock { state.lines } }

        private func update(_ body: (inout State) -> Void) {
            let woken = lock.withLock {
                body(&state)
                let woken = waiters.filter { $0.condition(state) }
                waiters.removeAll { $0.condition(state) }
                return woken
            }
            for waiter in woken { waiter.continuation.resume() }
        }

        func wait(until condition: @escaping (State) -> Bool) async {
            await withCheckedContinuation { continuation in
                let isMet = lock.withLock {
                    if condition(state) { return true }
                    waiters.append(Waiter(condition: condition, continuation: continuation))
                    return false
                }
                if isMet { continuation.resume() }
            }
        }

        func add(_ lines: [String]) { update { $0.lines += lines } }

        func recordRebalance(_ rebalance: Rebalance) {
            update { state in
                switch rebalance {
                case .assigned(let some): state.partitions.formUnion(some)
                case .revoked(let some), .lost(let some, _): state.partitions.subtract(some)
                }
            }
        }

        /// Reads the output of a member until its end.
        func follow(_ output: FileHandle) {
            Thread.detachNewThread { [self] in
                var rest = ""
                while true {
                    let data = output.availableData
                    if data.isEmpty { return }
                    var lines = (rest + String(decoding: data, as: UTF8.self)).split(
                        separator: "\n", omittingEmptySubsequences: false)
                    rest = String(lines.removeLast())
                    add(lines.filter { $0.first?.isNumber == true }.map(String.init))
                }
            }
        }
    }

    private func start(_ library: String, _ kind: Kind, _ address: String, _ readings: Readings) throws
        -> Process
    {
        let root = URL(fileURLWithPath: #filePath)
            .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        let python = root.appendingPathComponent(".build/python/bin/python")
        try #require(
            FileManager.default.isExecutableFile(atPath: python.path),
            "the Python environment is missing: run tools/python-environment, then the tests again")
        let process = Process()
        process.executableURL = python
        process.arguments = [
            "-B", root.appendingPathComponent("SystemTests/scripts/groups.py").path,
            "--member", library, "--bootstrap", address, "--strategy",
            kind == .cooperative ? "cooperative" : "eager", "--instance", "",
        ]
        let pipe = Pipe()
        process.standardOutput = pipe
        process.standardError = FileHandle.nullDevice
        try process.run()
        readings.follow(pipe.fileHandleForReading)
        return process
    }

    private func read(_ client: Client, _ kind: Kind, _ readings: Readings) -> Task<Void, any Error> {
        var configuration = GroupConsumerConfiguration(groupID: Self.group, topics: [Self.topic])
        configuration.start = .earliest
        configuration.heartbeatMilliseconds = 200
        switch kind {
        case .eager: configuration.assignors = [.range]
        case .cooperative: configuration.assignors = [.cooperativeSticky]
        case .consumer: configuration.groupProtocol = .consumer
        }
        configuration.rebalanced = { _, rebalance in readings.recordRebalance(rebalance) }
        return Task { [configuration] in
            try await client.withGroupConsumer(configuration) { consumer in
                for try await record in consumer.records {
                    readings.add(["\(record.partition.partition) \(record.offset)"])
                }
            }
        }
    }

    /// Writes 20 records to each partition, and waits until each was read once.
    private func produce(_ round: Int, _ client: Client, _ readings: Readings) async throws {
        let producer = try Producer(client)
        for number in 0..<(20 * Self.partitionCount) {
            try await producer.enqueue(
                topic: Self.topic, partition: Int32(number % Self.partitionCount), key: nil, value: [1])
        }
        try await producer.close()
        let expected = (0..<Self.partitionCount).flatMap { partition in
            (0..<(20 * round)).map { "\(partition) \($0)" }
        }
        await readings.wait { $0.lines.count >= expected.count }
        #expect(readings.lines.sorted() == expected.sorted())
    }

    /// Commits the start of each partition, so that no member looks it up. If a rebalance interrupts
    /// librdkafka's lookup, it repeats the lookup 500 ms later and reads from the start again.
    private func commitStart(_ client: Client) async throws {
        var offsets: [TopicPartition: GroupOffset] = [:]
        for number in 0..<Int32(Self.partitionCount) {
            offsets[TopicPartition(topic: Self.topic, partition: number)] = GroupOffset(offset: Offset(0))
        }
        for result in try await Admin(client).setGroupOffsets(of: Self.group, offsets).values {
            try result.get()
        }
    }

    @Test(
        "members of all libraries share the partitions, whichever assigns them", .timeLimit(.minutes(2)),
        arguments: Kind.allCases, [true, false])
    func sharing(_ kind: Kind, leads: Bool) async throws {
        let broker = try await EmbeddedBroker()
        let client = try Client(ClientConfiguration(bootstrapServers: [broker.address]))
        let topic = NewTopic(Self.topic, partitions: Int32(Self.partitionCount), replicationFactor: 1)
        _ = try await Admin(client).createTopics([topic])
        try await commitStart(client)
        let readings = Readings()
        var reader: Task<Void, any Error>?
        func memberCount() async throws -> Int {
            try await Admin(client).describeGroup(Self.group).members.count
        }
        // The first member of a classic group is its leader, which assigns the partitions.
        if leads {
            reader = read(client, kind, readings)
            await readings.wait { $0.partitions.count == 6 }
        }
        var others: [Process] = []
        defer { for process in others where process.isRunning { process.terminate() } }
        for library in kind.libraries {
            others.append(try start(library, kind, broker.address, readings))
            while try await memberCount() < others.count + (leads ? 1 : 0) {}
        }
        if reader == nil { reader = read(client, kind, readings) }
        let share = Self.partitionCount / (others.count + 1)
        await readings.wait { $0.partitions.count == share }
        try await produce(1, client, readings)
        // The others take over.
        reader?.cancel()
        try await reader?.value
        try await produce(2, client, readings)
        for process in others {
            process.terminate()
            process.waitUntilExit()
        }
        await client.close()
        await broker.stop()
    }
}
