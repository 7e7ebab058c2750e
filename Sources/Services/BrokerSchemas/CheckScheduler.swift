internal import Base
internal import BrokerCore
internal import KafkaProtocol
internal import RecordFormat
internal import Schemas
internal import SystemIO
internal import Transport

/// Shares worker threads among the topics whose batches one lane has to check.
///
/// All topics take brief turns on one thread. A topic that needs more continues on a thread of its own, and
/// returns when its checks have become cheap. A topic has one turn at a time.
final class CheckScheduler {
    /// The batches that a partition had when the check began.
    struct Check: Sendable {
        let partition: TopicPartition
        var batches: [BufferSlice]
        let rule: ValidationRule
        let onlyCounts: Bool
        /// The batches that had arrived before the node caught up; nil until it has.
        var caughtUpCount: Int?
    }

    /// The results for the first checks of a turn.
    private struct Outcome: Sendable {
        var validations: [[BatchValidation]?] = []
        let isCostly: Bool

        init(_ checks: [Check], _ turn: inout ValidationTurn) {
            turn.restart()
            for check in checks where !turn.isOver || turn.isAbandoned() {
                let results = check.batches.compactMap { turn.check($0.bytes, check.rule) }
                if results.count == check.batches.count {
                    validations.append(turn.isAbandoned() ? nil : results)
                }
            }
            isCostly = turn.isCostly
        }
    }

    /// Each thread can hold a decompressed batch.
    private static let threadsPerLane = 4
    /// Leaves half of `BlockingWork` to the disks. It is odd, so that lanes begin with different threads.
    private static let threadsPerNode = 31

    /// Gets nil for a check that was abandoned.
    var conclude: (Check, [BatchValidation]?) -> Void = { _, _ in }

    private unowned let broker: BrokerLane
    private let shared: SharedRegistry
    private let hasEnded = Locked(false)
    /// The unfinished checks. Each of these topics has its turn, or waits in one of the two queues.
    private var checks: NameDictionary<[Check]> = [:]
    private var briefQueue: [String] = []
    private var costlyQueue: ArraySlice<String> = []
    private var costlyTopics = NameSet()
    private var isBriefThreadBusy = false
    private var freeThreads = Array(0..<threadsPerLane)

    init(_ broker: BrokerLane, _ shared: SharedRegistry) {
        self.broker = broker
        self.shared = shared
    }

    func submit(_ check: Check) {
        let topic = check.partition.topic
        if checks[topic] == nil { enqueue(topic) }
        checks[topic, default: []].append(check)
        beginTurns()
    }

    func forget(_ topic: String) { costlyTopics.remove(topic) }

    /// Abandons the costly checks, for which a node that stops would have to wait.
    func end() { hasEnded.withLock { $0 = true } }

    func close() { (checks, briefQueue, costlyQueue) = ([:], [], []) }

    private func enqueue(_ topic: String, needsThread: Bool = false) {
        // A topic that was costly last time skips the brief turn, unless it would have to wait for that.
        let skips = costlyTopics.contains(topic) && costlyQueue.count < freeThreads.count
        if needsThread || skips { costlyQueue.append(topic) } else { briefQueue.append(topic) }
    }

    private func beginTurns() {
        if !isBriefThreadBusy, !briefQueue.isEmpty {
            isBriefThreadBusy = true
            run(exchange(&briefQueue, with: []), thread: nil)
        }
        while !costlyQueue.isEmpty, let thread = freeThreads.popLast() {
            run([costlyQueue.removeFirst()], thread: thread)
        }
    }

    /// - Parameter thread: nil for that of the brief turns.
    private func run(_ topics: [String], thread: Int?) {
        let work: [[Check]] = topics.map { checks[$0] ?? [] }
        var resource = BlockingResource.recordChecks(lane: broker.index)
        if let thread {
            resource = .costlyRecordChecks(
                thread: (broker.index * Self.threadsPerLane + thread) % Self.threadsPerNode)
        }
        broker.awaitWorker(resource) { [shared, hasEnded] () -> [Outcome] in
            var turn = ValidationTurn(shared.state, isBrief: thread == nil)
            turn.isAbandoned = { thread != nil && hasEnded.withLock { $0 } }
            return work.map { Outcome($0, &turn) }
        } _: { [self] outcomes in
            for (topic, outcome) in zip(topics, outcomes) { endTurn(of: topic, outcome) }
            if let thread { freeThreads.append(thread) } else { isBriefThreadBusy = false }
            beginTurns()
        }
    }

    private func endTurn(of topic: String, _ outcome: Outcome) {
        if outcome.isCostly { costlyTopics.insert(topic) } else { costlyTopics.remove(topic) }
        // A conclusion can submit the partition's next check.
        for (check, validations) in zip(checks[topic] ?? [], outcome.validations) {
            conclude(check, validations)
        }
        checks[topic]?.removeFirst(outcome.validations.count)
        if checks[topic]?.isEmpty == false {
            enqueue(topic, needsThread: outcome.validations.isEmpty)
        } else {
            checks[topic] = nil
        }
    }
}
