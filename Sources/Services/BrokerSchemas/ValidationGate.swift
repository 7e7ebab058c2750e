internal import Base
internal import BrokerCore
internal import KafkaProtocol
internal import RecordFormat
internal import Schemas
internal import SystemIO
internal import Transport

/// Checks producers' batches against the schema registry, before the partitions of one lane append them.
///
/// The lane itself only compares IDs with those that were approved lately. Any other batch waits for a
/// worker, and later batches of its partition wait behind it. Before an ID is refused, the node catches up
/// with `_schemas`, so a schema that was confirmed at any node is accepted at once.
final class ValidationGate: RecordGate {
    private final class Topic {
        let rule: TopicRule
        var approved = ApprovedIDs()
        var approvalEnd: UInt64 = 0

        init(_ rule: TopicRule) { self.rule = rule }
    }

    private struct HeldBatch {
        let records: BufferSlice
        let hasTimedOut: () -> Bool
        let done: (ProduceAnswer?) -> Void
    }

    private typealias Check = CheckScheduler.Check

    private unowned let broker: BrokerLane
    private let shared: SharedRegistry
    private let decompressor = Decompressor(maximumByteCount: ValidationTurn.briefByteCount)
    private var topics: NameDictionary<Topic> = [:]
    /// Bounded by the produce requests in flight. Each of these partitions has one check under way.
    private var held: [TopicPartition: [HeldBatch]] = [:]
    private let scheduler: CheckScheduler
    private var nextRefresh: UInt64 = 0

    /// A deletion in the registry takes effect after at most twice this time, while records arrive.
    private static let approvalMilliseconds: Int64 = 5_000
    /// Records that are only counted wait no longer for the registry.
    private static let countingMilliseconds: Int64 = 100

    init(_ broker: BrokerLane, _ shared: SharedRegistry) {
        self.broker = broker
        self.shared = shared
        scheduler = CheckScheduler(broker, shared)
        scheduler.conclude = { [weak self] in self?.conclude($0, $1) }
    }

    private var lane: Lane { broker.core.lane }

    func setRule(_ rule: TopicRule?, of topic: String) {
        if topics[topic]?.rule == rule { return }
        topics[topic] = rule.map(Topic.init)
        scheduler.forget(topic)
        // The counter exists before the first violation, so that a rate shows that one.
        shared.metrics.withLock {
            $0.violations[topic] = rule == nil || rule == .reserved ? nil : $0.violations[topic] ?? 0
        }
    }

    func holds(_ partition: TopicPartition) -> Bool { held[partition] != nil }

    func end() { scheduler.end() }

    func close() {
        held = [:]
        scheduler.close()
    }

    // MARK: RecordGate

    func admits(_ records: BufferSlice, to partition: TopicPartition) -> Bool {
        if !held.isEmpty, holds(partition) { return false }
        guard let topic = topics[partition.topic] else { return true }
        guard case .validated(let rule, _) = topic.rule, lane.now < topic.approvalEnd else { return false }
        return topic.approved.cover(records.bytes, rule, decompressor)
    }

    func examine(
        _ records: BufferSlice, for partition: TopicPartition, hasTimedOut: @escaping () -> Bool,
        done: @escaping (ProduceAnswer?) -> Void
    ) {
        held[partition, default: []].append(HeldBatch(records: records, hasTimedOut: hasTimedOut, done: done))
        if held[partition]?.count == 1 { beginCheck(of: partition) }
    }

    // MARK: Checks

    private func beginCheck(of partition: TopicPartition) {
        let batches = (held[partition] ?? []).map(\.records)
        switch topics[partition.topic]?.rule {
        case nil: release(partition, batches.map { _ in nil })
        case .reserved:
            let reason =
                "dmq's schema registry writes this topic; see its setting \(SchemaTopic.writerSetting)"
            release(partition, batches.map { _ in ProduceAnswer(.policyViolation, reason) })
        case .validated(let rule, let onlyCounts):
            scheduler.submit(
                Check(partition: partition, batches: batches, rule: rule, onlyCounts: onlyCounts))
            guard lane.now >= nextRefresh else { return }
            nextRefresh = lane.moment(afterMilliseconds: Self.approvalMilliseconds)
            catchUp { _ in }
        }
    }

    private func catchUp(_ done: @escaping RegistryFollower.Completion) {
        SchemaService.askHost(
            from: broker, stopped: "the node is stopping", { $0.follower.catchUp($1) }, done: done)
    }

    private func conclude(_ check: Check, _ validations: [BatchValidation]?) {
        guard let validations else {
            let retry = ProduceAnswer(.notEnoughReplicas, "the node is stopping")
            return release(check.partition, check.batches.map { _ in check.onlyCounts ? nil : retry })
        }
        if let count = check.caughtUpCount {
            return answer(
                check, Array(validations[..<count] + validations[count...].prefix { $0.missCount == 0 }))
        }
        guard validations.contains(where: { $0.missCount > 0 }) else {
            return answer(check, validations)
        }
        var isOver = false
        let proceed: RegistryFollower.Completion = { [self] problem in
            if exchange(&isOver, with: true) { return }
            if let problem { return answer(check, validations, doubt: problem) }
            guard holds(check.partition) else { return }
            var again = check
            again.caughtUpCount = check.batches.count
            // librdkafka cannot end a transaction if the answer to the batch after a refused one comes late.
            again.batches = (held[check.partition] ?? []).map(\.records)
            scheduler.submit(again)
        }
        catchUp(proceed)
        if check.onlyCounts {
            lane.schedule(afterMilliseconds: Self.countingMilliseconds) { proceed("it is slow") }
        }
    }

    /// - Parameter doubt: why the state that has missed an ID may be outdated.
    private func answer(_ check: Check, _ validations: [BatchValidation], doubt: String? = nil) {
        let name = check.partition.topic
        if let topic = topics[name], topic.rule == .validated(check.rule, onlyCounts: check.onlyCounts) {
            if lane.now >= topic.approvalEnd {
                topic.approved = ApprovedIDs()
                topic.approvalEnd = lane.moment(afterMilliseconds: Self.approvalMilliseconds)
            }
            for validation in validations { topic.approved.formUnion(validation.approved) }
        }
        let answers = validations.map { (validation: BatchValidation) -> ProduceAnswer? in
            guard let reason = validation.reason else { return nil }
            if let doubt, validation.missCount > 0 {
                if check.onlyCounts { return nil }
                // Producers retry this error, as when the coordinator of a transaction is missing.
                return ProduceAnswer(.notEnoughReplicas, "the schema registry is not available: \(doubt)")
            }
            shared.metrics.withLock { $0.violations[name]? += validation.violationCount }
            // Earlier releases have stored the settings, also in clusters whose registry is elsewhere.
            let isForeign =
                validation.missCount == validation.violationCount && !broker.core.knows(SchemaTopic.partition)
            guard check.onlyCounts || isForeign else {
                return ProduceAnswer(.invalidRecord, reason, recordIndexes: validation.recordIndexes)
            }
            broker.refusals.write(
                .info, "record accepted against its schema", now: lane.now,
                [LogField("partition", check.partition), LogField("reason", reason)])
            return nil
        }
        release(check.partition, answers)
    }

    /// Answers the first batches of a partition. It stays held meanwhile, because a response can bring the
    /// connection's next request.
    private func release(_ partition: TopicPartition, _ answers: [ProduceAnswer?]) {
        guard let batches = held[partition] else { return }
        for (batch, answer) in zip(batches, answers) {
            batch.done(batch.hasTimedOut() ? ProduceAnswer(.requestTimedOut) : answer)
        }
        held[partition]?.removeFirst(answers.count)
        if held[partition]?.isEmpty == false { beginCheck(of: partition) } else { held[partition] = nil }
    }
}
