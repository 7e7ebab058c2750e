import Base
import Broker
import DMQClient
import Synchronization
import SystemIO

/// Writes the audit log to a topic of the cluster (`dmq.audit.topic`): one record for each line, a JSON
/// object with the fields of the log line and the ID of this node.
///
/// Requests never wait for the topic. Lines are held in memory until it is known, then in the buffer of the
/// producer. When that is full, or the topic cannot be written for as long as the producer tries, they are
/// dropped and counted. That includes lines that may have been written: only the idempotent producer sends a
/// line again. The usual log has all lines.
final class AuditTopic: AuditSink {
    private struct State {
        /// Set when the node serves clients.
        var client: ClientConfiguration?
        /// Set when the topic is known.
        var producer: Producer?
        /// Lines from before that.
        var early: [[UInt8]] = []
        /// When the next attempt to find the topic may begin, in nanoseconds of the monotonic clock.
        var nextAttempt: UInt64 = 0
    }

    private let topic: String
    private let nodeID: Int32
    private let logger: Logger
    private let clock = SystemClock()
    private let state = Locked(State())
    private let dropped = Atomic<Int>(0)

    private static let earlyLineCount = 1_000
    private static let bufferByteCount = 4 << 20
    /// Between attempts to find or create the topic, which begin with a line.
    private static let retryNanoseconds: UInt64 = 60_000_000_000

    init(topic: String, nodeID: Int32, _ logger: Logger) {
        self.topic = topic
        self.nodeID = nodeID
        self.logger = logger
    }

    var droppedLineCount: Int { dropped.load(ordering: .relaxed) }

    private func countDrop() { dropped.add(1, ordering: .relaxed) }

    /// The node serves clients, this one among them.
    func begin(_ node: BrokerNode) {
        guard let endpoint = node.ownEndpoint else { return }
        var configuration = ClientConfiguration(
            bootstrapServers: [endpoint], clientID: "dmq-audit-\(nodeID)")
        configuration.login = node.configuration.security.brokers
        configuration.tls = node.configuration.security.brokerTLS
        state.withLock { $0.client = configuration }
        attemptIfDue()
    }

    func write(level: LogLevel, line: String) {
        let record = Array("{\"node\":\(nodeID),\(line)}".utf8)
        let producer: Producer? = state.withLock { state in
            if state.producer == nil, state.early.count < Self.earlyLineCount {
                state.early.append(record)
            } else if state.producer == nil {
                countDrop()
            }
            return state.producer
        }
        if let producer { send(record, producer) } else { attemptIfDue() }
    }

    private func send(_ record: [UInt8], _ producer: Producer) {
        let result = try? producer.tryEnqueue(topic: topic, keyBytes: nil, valueBytes: record) {
            [weak self] in
            if case .failure = $0 { self?.countDrop() }
        }
        if result != .queued { countDrop() }
    }

    private func attemptIfDue() {
        let now = clock.monotonicNanoseconds()
        let configuration: ClientConfiguration? = state.withLock { state in
            guard !state.early.isEmpty, state.producer == nil, now >= state.nextAttempt,
                let client = state.client
            else { return nil }
            state.nextAttempt = now + Self.retryNanoseconds
            return client
        }
        guard let configuration else { return }
        Task { [self] in
            do throws(ClientError) {
                try await attempt(configuration)
            } catch {
                logger.log(
                    .warn, "audit log not written to its topic",
                    [LogField("topic", topic), LogField("reason", error)])
            }
        }
    }

    /// Finds the topic, or creates it.
    private func attempt(_ configuration: ClientConfiguration) async throws(ClientError) {
        let client = try Client(configuration)
        var options = ProducerConfiguration()
        options.bufferByteCount = Self.bufferByteCount
        let producer = try Producer(client, options)
        // Where it exists, that is the answer.
        _ = try? await Admin(client).createTopics([NewTopic(topic)])
        try await producer.prepare(topic: topic)
        let early = state.withLock { state in
            state.producer = producer
            defer { state.early = [] }
            return state.early
        }
        for record in early { send(record, producer) }
    }
}
