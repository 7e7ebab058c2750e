import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore
@testable import BrokerMetrics

/// A node on a simulated disk with topics, coordinators and a second broker, which the test plays. Its client
/// gives up on requests that wait for the simulated clock.
final class BusyNode {
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    private struct IgnoringWriter: MetricWriter {
        func begin(_ family: MetricFamily) {}
        func sample(_ labels: [MetricLabel], _ value: Int) {}
        func sample(_ labels: [MetricLabel], _ value: Double) {}
        func sample(_ labels: [MetricLabel], _ histogram: HistogramTable.Histogram, scale: Double) {}
    }

    private static let module = "org.apache.kafka.common.security"
    private static let fixed: [(key: String, value: String)] = [
        ("listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0"),
        ("sasl.enabled.mechanisms", "PLAIN"), ("delegation.token.secret.key", "secret"),
        (
            "listener.name.sasl_plaintext.plain.sasl.jaas.config",
            "\(module).plain.PlainLoginModule required user_alice=\"wonder\";"
        ),
        ("offsets.topic.num.partitions", "1"), ("offsets.topic.replication.factor", "1"),
        ("transaction.state.log.num.partitions", "1"), ("transaction.state.log.replication.factor", "1"),
        ("group.initial.rebalance.delay.ms", "0"),
    ]

    /// Whether every request must be answered. Otherwise a response that takes `briefMilliseconds` is not
    /// waited for: on a loaded machine that makes a case weaker, but does not fail it.
    var expectsAnswers = true
    private static let briefMilliseconds: Int64 = 40
    private static let longMilliseconds: Int64 = 60_000

    private(set) var test: TestNode
    /// Of `events`, which has one replica.
    private(set) var eventsID = TopicID.none
    private(set) var peerEpoch: Int64 = 0
    /// Where broker 2 listens, and never answers.
    private let peer: Socket
    private let disk = SimulatedDisk(seed: 1)
    /// The content of its properties file.
    private let file: [(key: String, value: String)]
    /// By the index of the listener.
    private var connections: [Int: (socket: Socket, client: BrokerClient)] = [:]
    /// They stay open, so that their requests meet the clock.
    private var unanswered: [BrokerClient] = []
    private var nameCount = 0

    init(file: [(key: String, value: String)] = []) throws {
        self.file = file
        peer = try Socket.listen()
        test = try TestNode(Self.fixed, file: file, directories: ["/data"], disk: disk)
    }

    deinit { stop() }

    private func stop() {
        (connections, unanswered) = ([:], [])
        test.stop()
    }

    func restart() throws {
        stop()
        test = try TestNode(Self.fixed, file: file, directories: ["/data"], disk: disk)
    }

    /// A name that has not been used.
    func newName() -> String {
        nameCount += 1
        return "name-\(nameCount)"
    }

    // MARK: Requests

    /// The newest version that the node serves.
    static func newest(_ key: APIKey) -> Int16 { APITable.api(key.rawValue)?.versions.upperBound ?? 0 }

    @discardableResult
    func ask<Body: RequestMessage>(_ request: Body, version: Int16? = nil) throws -> Body.Response {
        let version = version ?? Self.newest(Body.apiKey)
        let frame = try send(request, version: version) { $0 }
        let buffer = IOBuffer(copying: frame)
        let bytes = buffer.bytes.extracting(0..<frame.count)
        let header = try ResponseHeader(parsing: bytes, apiKey: Body.apiKey, version: version)
        return try Body.Response(decoding: bytes, version: version, from: header.bodyPosition)
    }

    /// Asks until the response has no error, for as long as partitions may be loading.
    @discardableResult
    func succeed<Body: RequestMessage>(_ request: Body, version: Int16? = nil) throws -> Body.Response {
        let loading: [ErrorCode] = [
            .coordinatorLoadInProgress, .coordinatorNotAvailable, .notCoordinator, .notLeaderOrFollower,
        ]
        var codes: [ErrorCode] = []
        for _ in 0..<(expectsAnswers ? 20_000 : 20) {
            let response = try ask(request, version: version)
            codes = (response as? any CodedResponse)?.errorCodes.filter { $0 != .none } ?? []
            if codes.isEmpty { return response }
            if !codes.allSatisfy(loading.contains) { break }
            settle()
        }
        throw Failure(description: "\(Body.name) version \(version ?? -1) is answered with \(codes)")
    }

    /// Sends a request whose body is changed after it was encoded.
    /// - Returns: the frame of the response.
    @discardableResult
    func send<Body: RequestMessage>(
        _ request: Body, version: Int16, changing change: ([UInt8]) -> [UInt8]
    ) throws -> [UInt8] {
        var writer = MessageWriter()
        try writer.writeRequest(request, version: version, correlationID: 1, clientID: "test")
        let body = try request.encoded(version: version)
        let content = Array(writer.bytes.dropFirst(4).dropLast(body.count)) + change(body)
        // Tokens are for users that have logged in.
        let listener = "\(Body.name)".hasSuffix("DelegationTokenRequest") ? 1 : 0
        let client = try connect(listener)
        do {
            let length = (0..<4).map { UInt8(truncatingIfNeeded: content.count >> (24 - 8 * $0)) }
            try client.send(bytes: length + content)
            return try client.exactly(try client.exactly(4).reduce(0) { $0 << 8 | Int($1) })
        } catch {
            unanswered.append(client)
            connections[listener] = nil
            throw error
        }
    }

    private func connect(_ listener: Int) throws -> BrokerClient {
        let timeout = expectsAnswers ? Self.longMilliseconds : Self.briefMilliseconds
        if let known = connections[listener] {
            try known.socket.setTimeout(milliseconds: timeout)
            return known.client
        }
        let socket = try Socket.connect(port: test.node.listeners[listener].address.port)
        try socket.setTimeout(milliseconds: timeout)
        let client = BrokerClient(socket)
        if listener == 1 {
            _ = try client.ask(SaslHandshakeRequest(mechanism: "PLAIN"), version: 1)
            _ = try client.ask(SaslAuthenticateRequest(authBytes: Array("\0alice\0wonder".utf8)), version: 2)
        }
        connections[listener] = (socket, client)
        return client
    }

    // MARK: State

    /// Creates the coordinators, the topics with a record each, and broker 2. With `expectsAnswers` off, it
    /// creates as much of that as the settings allow.
    func prepare() throws {
        let steps: [() throws -> Void] = [
            { _ = try self.succeed(FindCoordinatorRequest(keyType: 0, coordinatorKeys: ["group"])) },
            { _ = try self.succeed(FindCoordinatorRequest(keyType: 1, coordinatorKeys: ["transaction"])) },
            { self.eventsID = try self.create("events") },
            { _ = try self.ask(MetadataRequest(topics: [.init(name: "automatic")])) },
            { try self.registerPeer() },
            { _ = try self.create("shared", on: [1, 2]) },
            { try self.produce("events") }, { try self.produce("shared") },
        ]
        for step in steps {
            if expectsAnswers { try step() } else { try? step() }
        }
    }

    @discardableResult
    func create(_ name: String, on brokers: [Int32] = [1]) throws -> TopicID {
        let topic = CreateTopicsRequest.CreatableTopic(
            name: name, numPartitions: -1, replicationFactor: -1,
            assignments: [.init(partitionIndex: 0, brokerIDs: brokers)],
            configs: [.init(name: "cleanup.policy", value: "compact,delete")])
        return try succeed(CreateTopicsRequest(topics: [topic])).topics[0].topicID
    }

    /// A record and a tombstone with the present time.
    func batch() -> BufferSlice {
        TestBatches.batch(
            [(key: [1], value: [1]), (key: [1], value: nil)], timestamp: test.clock.wallClockMilliseconds())
    }

    func produce(_ topic: String) throws {
        try succeed(BrokerClient.produce(topic, [(0, batch())], acks: 1), version: 9)
    }

    func registration(of id: Int32, host: String, port: UInt16) -> BrokerRegistrationRequest {
        BrokerRegistrationRequest(
            brokerID: id, clusterID: test.node.clusterID, incarnationID: UniqueID(high: 2, low: UInt64(id)),
            listeners: [.init(name: "PLAINTEXT", host: host, port: port)],
            features: ClusterFeature.supported.map {
                .init(
                    name: $0.key, minSupportedVersion: $0.value.lowerBound,
                    maxSupportedVersion: $0.value.upperBound)
            }, logDirs: [DirectoryID(UniqueID(high: 3, low: UInt64(id)))])
    }

    private func registerPeer() throws {
        peerEpoch = try succeed(registration(of: 2, host: "127.0.0.1", port: try peer.port())).brokerEpoch
        try succeed(
            BrokerHeartbeatRequest(brokerID: 2, brokerEpoch: peerEpoch, currentMetadataOffset: Offset(.max)))
    }

    /// The epoch of the quorum, once this node leads it again.
    func quorumEpoch() throws -> Int32 {
        for _ in 0..<20_000 {
            if let controller = test.node.status()?.controller, controller.isActive {
                return controller.epoch
            }
            test.advance(milliseconds: 500)
            settle()
        }
        throw Failure(description: "the quorum elects no leader any more")
    }

    // MARK: Time

    private func settle() { test.node.lanes.performAndWait { _ in } }

    /// Moves the clock past the default of every timer, with new records and a scrape of the metrics between.
    func passTimers() {
        expectsAnswers = false
        readMetrics()
        for milliseconds: Int64 in [1_000, 20_000, 660_000, 15 * 86_400_000, 20_000] {
            Walk.note("after \(milliseconds) ms more")
            test.advance(milliseconds: milliseconds)
            for _ in 0..<3 { settle() }
            if milliseconds > 20_000 { try? produce("events") }
        }
        readMetrics()
    }

    func readMetrics() {
        var writer = IgnoringWriter()
        NodeMetrics(of: test.node)?.write(to: &writer)
    }
}
