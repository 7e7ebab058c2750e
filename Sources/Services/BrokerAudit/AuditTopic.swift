internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import RaftController
internal import RecordFormat
internal import Settings
internal import Synchronization
internal import Transport

/// Writes the audit log to a topic of the cluster (`dmq.audit.topic`): one record for each line, a JSON
/// object with the fields of the log line and the ID of this node. A service of the first lane, to which all
/// lanes send their lines, so that they stay in order.
///
/// Requests never wait for the topic. Lines are held in memory until it exists, then in the buffer of a
/// `TopicWriter`. When that is full, or the topic cannot be written for as long as the writer tries, they are
/// dropped and counted. That includes lines that may have been written: only the idempotent writer sends a
/// line again. The usual log has all lines.
package final class AuditTopic: LaneService, LogSink, @unchecked Sendable {
    // @unchecked: other threads use only `dropped`, `core.nodeID` and the inbox of the lane; the rest is
    // touched on the first lane.

    private unowned let broker: BrokerLane
    private let core: LaneCore
    private let name: String
    private let writer: TopicWriter
    private let dropped = Atomic(0)
    /// Lines that wait for the topic to exist.
    private var held: [[UInt8]] = []
    /// False before the lane has metadata, and on a node without the role broker, which gets no producer ID.
    private var mayWrite = false
    private var isCreating = false
    /// Between attempts to create the topic.
    private var backoff = Backoff(first: 500, longest: 60_000)

    private static let heldLineCount = 1_000
    private static let bufferByteCount = 4 << 20

    init?(_ broker: BrokerLane) {
        guard broker.index == 0, let name = broker.core.settings[BrokerSettings.auditTopic] else {
            return nil
        }
        self.broker = broker
        self.name = name
        core = broker.core
        writer = TopicWriter(broker, bufferByteCount: Self.bufferByteCount)
        for lane in broker.siblings.all { lane.audit.copyLines(to: self) }
        broker.hooks.droppedAuditLineCount = { [self] in droppedLineCount }
    }

    /// Read by any thread.
    var droppedLineCount: Int { dropped.load(ordering: .relaxed) }

    private func countDrop() { dropped.add(1, ordering: .relaxed) }

    // MARK: LogSink

    var format: LogFormat { .json }

    /// Called on any lane.
    func write(level: LogLevel, line: String) {
        let record = Array("{\"node\":\(core.nodeID),\(line)}".utf8)
        if !core.lane.submit({ [self] in append(record) }) { countDrop() }
    }

    // MARK: LaneService

    func begin() {
        mayWrite = core.configuration.roles.contains(.broker)
        writeHeldLines()
    }

    func metadataChanged(_ delta: MetadataDelta) { writeHeldLines() }

    // MARK: Writing

    private func append(_ record: [UInt8]) {
        guard held.count < Self.heldLineCount else { return countDrop() }
        held.append(record)
        writeHeldLines()
    }

    private func writeHeldLines() {
        guard mayWrite, !held.isEmpty else { return }
        guard let topic = core.metadata.topics[name] else { return createTopic() }
        let partition = partition(of: topic)
        for record in exchange(&held, with: []) {
            writer.append(value: record, to: partition) { [weak self] outcome in
                if case .failure = outcome { self?.countDrop() }
            }
        }
    }

    /// Each node keeps to one partition for as long as that has a leader.
    private func partition(of topic: TopicImage) -> TopicPartition {
        let count = topic.partitions.count
        let own = Int(core.nodeID) % count
        let led = (own..<own + count).first { topic.partitions[$0 % count].leader >= 0 } ?? own
        return TopicPartition(topic: name, partition: Int32(led % count))
    }

    // MARK: Creating the topic

    /// The held lines are written when the topic appears in the metadata.
    private func createTopic() {
        if isCreating { return }
        isCreating = true
        let command = CreateTopics(topics: [InternalTopics.new(name, core)])
        broker.controller.send(command, on: core.lane) { [self] result in
            if let refusal = CreateTopics.refusal(in: result) {
                core.logger.log(
                    .warn, "audit log not written to its topic",
                    [LogField("topic", name), LogField("reason", refusal.message)])
            }
            core.lane.schedule(afterMilliseconds: backoff.next()) { [self] in
                isCreating = false
                writeHeldLines()
            }
        }
    }
}
