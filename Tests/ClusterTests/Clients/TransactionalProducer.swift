import Base
import KafkaProtocol
import RecordFormat

/// Writes transactions to several partitions, and commits or aborts them. Version 1 is that of librdkafka,
/// and version 2 that of Java.
final class TransactionalProducer: SimulatedClient {
    /// 1: partitions are added to a transaction before it writes to them. 2: writing adds them, and each
    /// transaction has an epoch of its own (KIP-890).
    private let version: Int
    private let transactionalID: String
    private var coordinator: Int32 = -1
    private var producerID = ProducerID.none
    private var epoch = ProducerEpoch(0)
    private var windows: [BatchWindow] = []
    private var transaction = 0
    /// The partitions in which batches of the transaction are under way.
    private var waiting: Set<Int> = []
    private var hasFailed = false

    init(_ id: Int32, _ simulation: ClusterSimulation, version: Int) throws {
        self.version = version
        transactionalID = "producer-\(id)"
        try super.init(id, simulation)
        windows = (0..<ClusterSimulation.partitionCount).map { partition in
            let window = BatchWindow(
                partition, self, version == 1 ? .librdkafka : .java, transactionalID: transactionalID)
            window.onRest = { [unowned self] in rest(partition, because: $0) }
            return window
        }
    }

    override func start() {
        if isEnding && producerID == .none {
            isFinished = true
            return
        }
        activity = "looks for its coordinator"
        findCoordinator(of: transactionalID, type: 1) { [self] node in
            coordinator = node
            initialize()
        }
    }

    private func initialize() {
        activity = "asks for a producer ID"
        let request = InitProducerIDRequest(
            transactionalID: transactionalID, transactionTimeoutMilliseconds: 1500)
        ask(request, version == 1 ? 4...4 : 5...5, of: coordinator) { [self] answer in
            guard let body = answer?.body, body.errorCode == .none else {
                if let code = answer?.body.errorCode, !code.isRetriable, code != .concurrentTransactions {
                    return simulation.fail("\(self): \(code)")
                }
                return later(20...80) { [self] in start() }
            }
            producerID = body.producerID
            epoch = body.producerEpoch
            for window in windows {
                window.discardBatches()
                window.begin(producerID, epoch)
            }
            note("begins anew")
            begin()
        }
    }

    // MARK: A transaction

    private func begin() {
        if isEnding {
            isFinished = true
            return
        }
        transaction = simulation.history.beginTransaction()
        hasFailed = false
        let count = 1 + Int(random.next() % 3)
        let partitions = Array(windows.indices.shuffled(using: &random).prefix(count))
        if version == 1 { add(partitions) } else { write(to: partitions) }
    }

    private func add(_ partitions: [Int]) {
        activity = "adds partitions to a transaction"
        let request = AddPartitionsToTxnRequest(
            v3AndBelowTransactionalID: transactionalID, v3AndBelowProducerID: producerID,
            v3AndBelowProducerEpoch: epoch,
            v3AndBelowTopics: [
                .init(name: ClusterSimulation.topic, partitions: partitions.map { Int32($0) })
            ])
        ask(request, 3...3, of: coordinator) { [self] answer in
            let codes = answer?.body.resultsByTopicV3AndBelow.flatMap(\.resultsByPartition)
                .map(\.partitionErrorCode)
            guard let codes, let problem = codes.first(where: { $0 != .none }) else {
                if codes != nil { return write(to: partitions) }
                return again { [self] in add(partitions) }
            }
            if problem != .operationNotAttempted, isLost(problem) { return startAnew() }
            again { [self] in add(partitions) }
        }
    }

    private func write(to partitions: [Int]) {
        activity = "writes in a transaction"
        waiting = Set(partitions)
        let timestamp = Timestamp(now.rawValue - (random.chance(1, in: 3) ? 2 * 86_400_000 : 0))
        for partition in partitions {
            for _ in 0..<(random.chance(1, in: 4) ? BatchWindow.size : 1) {
                let records = simulation.history.begin(
                    1 + Int(random.next() % 2), in: partition, transaction: transaction, writer: process.id)
                windows[partition].add(
                    records, valueByteCount: Int(random.next() % 200), timestamp: timestamp)
            }
        }
    }

    private func note(_ text: String) {
        simulation.trace.note("\(transactionalID), epoch \(epoch), transaction \(transaction): \(text)")
    }

    private func rest(_ partition: Int, because stop: BatchWindow.Stop?) {
        switch stop {
        case .failed(let code): if !isLost(code) { simulation.fail("\(self) gives records up after \(code)") }
        // The transaction is aborted, which only a fault of the producer or a time-out may cause.
        case .needsEpoch(let code): simulation.fail("\(self): \(code)")
        case nil: break
        }
        if stop != nil { hasFailed = true }
        waiting.remove(partition)
        guard waiting.isEmpty else { return }
        if hasFailed { return startAnew() }
        let isCommit = !random.chance(1, in: 4)
        simulation.history.end(transaction, isCommit ? .committing : .aborted)
        // A producer that waits too long finds its transaction aborted.
        let pause: ClosedRange<Int64> = random.chance(1, in: 30) ? 1500...3000 : 0...30
        later(pause) { [self] in end(isCommit: isCommit) }
    }

    private func end(isCommit: Bool) {
        activity = isCommit ? "commits" : "aborts"
        simulation.planner.commitBegins(at: coordinator)
        let request = EndTxnRequest(
            transactionalID: transactionalID, producerID: producerID, producerEpoch: epoch,
            committed: isCommit)
        ask(request, version == 1 ? 3...3 : 5...5, of: coordinator) { [self] answer in
            note("\(activity): \(answer.map { "\($0.body.errorCode)" } ?? "no answer")")
            guard let body = answer?.body else { return again { [self] in end(isCommit: isCommit) } }
            if body.errorCode == .none {
                if isCommit { simulation.history.end(transaction, .committed) }
                if version == 2 {
                    if body.producerEpoch != epoch || body.producerID != producerID {
                        for window in windows { window.begin(body.producerID, body.producerEpoch) }
                    }
                    producerID = body.producerID
                    epoch = body.producerEpoch
                }
                return later(1...30) { [self] in begin() }
            }
            if isLost(body.errorCode) { return startAnew() }
            again { [self] in end(isCommit: isCommit) }
        }
    }

    // MARK: Errors

    /// Whether the coordinator has ended the transaction, or will when the producer begins anew.
    private func isLost(_ code: ErrorCode) -> Bool {
        if code.isRetriable || code == .concurrentTransactions { return false }
        let expected: [ErrorCode] = [
            .invalidProducerEpoch, .producerFenced, .invalidTxnState, .transactionAbortable,
        ]
        if !expected.contains(code) { simulation.fail("\(self): \(code)") }
        return true
    }

    private func startAnew() { later(1...20) { [self] in start() } }

    /// Repeats a request, perhaps at another coordinator.
    private func again(_ body: @escaping () -> Void) {
        later(10...60) { [self] in
            findCoordinator(of: transactionalID, type: 1) { [self] node in
                coordinator = node
                body()
            }
        }
    }
}
