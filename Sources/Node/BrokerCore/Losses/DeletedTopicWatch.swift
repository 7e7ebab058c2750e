internal import Base
package import ClusterMetadata
package import KafkaProtocol
internal import LogStorage
package import RaftController
internal import RecordFormat
internal import SystemIO
internal import Transport

/// Has deleted topics purged when their grace period ends, or when a disk of this broker needs their space.
/// It has a timer only while there are any. On the first lane.
package final class DeletedTopicWatch: NodeWatch, @unchecked Sendable {
    // @unchecked: touched on the first lane only.

    /// The bytes of deleted topics, by the path of the log directory.
    private typealias Sizes = [String: [TopicID: Int64]]

    private unowned let broker: BrokerLane
    private let core: LaneCore
    /// The space of deleted topics, by the path of the log directory.
    private var spaces: [String: DeletedTopicSpace] = [:]
    /// Nil while the controller is asked.
    private var nextPurgeTime: UInt64? = 0
    private var isRunning = false
    private var hasEnded = false

    private static let intervalMilliseconds: Int64 = 500
    /// The pause after an answer of the controller, which may be a refusal.
    private static let pauseMilliseconds: Int64 = 1_000
    /// The most topics that one request purges.
    private static let topicLimit = 1_000

    package init?(_ broker: BrokerLane) {
        guard broker.core.configuration.roles.contains(.broker) else { return nil }
        self.broker = broker
        core = broker.core
    }

    package func begin() {
        if isRunning || core.metadata.topics.gracePeriods.isEmpty { return }
        isRunning = true
        schedule(after: 0)
    }

    package func metadataChanged(_ delta: MetadataDelta) { begin() }

    package func end() { hasEnded = true }

    private func schedule(after milliseconds: Int64) {
        core.lane.schedule(afterMilliseconds: milliseconds) { [weak self] in
            guard let self, !hasEnded else { return }
            broker.gatherFromAll(work: { Self.measure($0.core) }) { [weak self] parts in
                self?.decide(parts.reduce(into: [:]) { $0.merge($1) { $0.merging($1, uniquingKeysWith: +) } })
            }
        }
    }

    private static func measure(_ core: LaneCore) -> Sizes {
        var sizes: Sizes = [:]
        for topic in core.metadata.topics.gracePeriods.keys.compactMap({ core.metadata.topics[$0] }) {
            for number in 0..<Int32(topic.partitions.count) {
                guard let log = core.logs[TopicPartition(topic: topic.name, partition: number)] else {
                    continue
                }
                sizes[log.directory.path, default: [:]][topic.id, default: 0] += log.byteCount
            }
        }
        return sizes
    }

    private func decide(_ sizes: Sizes) {
        if hasEnded { return }
        // Such a broker still serves the topics.
        let deleted =
            core.metadata.brokers.firstWithoutGracePeriods == nil ? core.metadata.topics.deleted : []
        var needed: Set<TopicID> = []
        for directory in core.logs.store.directories.map(\.directory) {
            let own = directory.failure == nil ? sizes[directory.path] : nil
            needed.formUnion(examine(directory, deleted.map { ($0.topic.id, own?[$0.topic.id] ?? 0) }))
        }
        isRunning = !deleted.isEmpty || !spaces.values.allSatisfy(\.isEmpty)
        if isRunning { schedule(after: Self.intervalMilliseconds) }
        guard let nextPurgeTime, nextPurgeTime <= core.lane.now else { return }
        let now = Timestamp(core.clock.clusterTime().forExpiry)
        let due = deleted.filter {
            needed.isEmpty ? $0.period.end <= now : needed.contains($0.topic.id)
        }
        if due.isEmpty { return }
        purge(due.prefix(Self.topicLimit).map(\.topic), endedBy: needed.isEmpty ? now : nil)
    }

    /// - Returns: the topics whose space the directory needs.
    private func examine(_ directory: LogDirectory, _ shares: [DeletedTopicSpace.Share]) -> [TopicID] {
        var space = spaces[directory.path] ?? DeletedTopicSpace()
        space.update(shares, isShort: directory.needsRoom, now: core.lane.now) {
            core.metadata.topics[$0] == nil
        }
        spaces[directory.path] = space
        directory.expectFreed(space.expectedByteCount)
        guard let volume = directory.space else { return [] }
        return space.topicsToPurge(on: volume, reserveByteCount: directory.reserveByteCount)
    }

    /// - Parameter time: nil if their space is needed.
    private func purge(_ topics: [TopicImage], endedBy time: Timestamp?) {
        nextPurgeTime = nil
        let isExpired = time != nil
        let command = PurgeTopics(topics.map(\.id), endedBy: time ?? Timestamp(.max))
        broker.controller.send(command, on: core.lane) { [weak self] result in
            guard let self, !hasEnded else { return }
            let purged = zip(topics, (try? result.get()) ?? []).filter { $1 == nil }.map(\.0)
            let reason = isExpired ? "its grace period has ended" : "appends need its space"
            for topic in purged {
                core.logger.log(
                    isExpired ? .info : .warn, "deleted topic given up",
                    [LogField("topic", topic.name), LogField("reason", reason)])
            }
            nextPurgeTime = core.lane.moment(afterMilliseconds: Self.pauseMilliseconds)
        }
    }
}

extension PurgeTopics: BrokerCommand {
    package func request(clusterID: String) -> DeleteTopicsRequest {
        KeptTopic.purgeRequest(ids, endedBy: endedBy, milliseconds: 0)
    }

    package func outcome(_ response: DeleteTopicsResponse) throws(CommandRefusal) -> [CommandRefusal?] {
        let codes = response.responses.map(\.errorCode)
        if codes.contains(.notController) { try CommandRefusal.check(.notController) }
        return codes.map { $0 == .none ? nil : CommandRefusal($0, $0.message) }
    }
}
