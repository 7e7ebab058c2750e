import Base
import KafkaProtocol
import LogStorage
import RecordFormat
import Testing

@testable import Coordinators

/// Producers of some transactional IDs, several incarnations of each at a time; a coordinator whose log
/// commits late, refuses records and loses in crashes what is not committed, and which comes back elsewhere;
/// partitions on other brokers, which ask it about what is written to them and crash too. Between them a
/// network that delays, loses and doubles. All from one seed, in virtual time.
final class TransactionSimulation: VirtualTimeSimulation {
    enum Event {
        case wake(Int)
        case request(producer: Int, call: Int, TransactionRequest)
        case append(producer: Int, call: Int, TopicPartition, SimulatedBatch)
        case question(producer: Int, call: Int, TopicPartition, SimulatedBatch, TransactionVerification)
        case confirmation(
            producer: Int, call: Int, TopicPartition, SimulatedBatch, TransactionVerification, ErrorCode)
        case response(producer: Int, call: Int, TransactionResponse)
        case marker(life: Int, MarkerOrder, TopicPartition)
        case marked(life: Int, MarkerOrder, TopicPartition)
        case commit(count: Int, life: Int)
        case timers
        case crash
        case loaded(life: Int)
        case restart(TopicPartition)
    }

    var time: VirtualTime<Event>
    let log = MemoryLog()
    let settings: TransactionSettings
    /// Whether partitions ask the coordinator. They did not before KIP-890.
    private let isVerified: Bool
    private(set) var runtime: CoordinatorRuntime<TransactionMachine>
    var producers: [SimulatedProducer] = []
    private(set) var partitions: [TopicPartition: SimulatedPartition] = [:]
    /// Of the coordinator: another broker leads its partition in each.
    private(set) var life = 0
    private var nextProducerID: Int64 = 0
    var nextName = 0
    /// What producers were told: by transaction, its outcome and where it has written.
    var told: [String: (isCommit: Bool, written: Set<TopicPartition>)] = [:]
    /// Transactions that a producer has never asked to commit.
    var uncommitted: Set<String> = []
    var committedCount = 0
    var fencedCount = 0
    private(set) var crashCount = 0
    private(set) var questionCount = 0
    /// By transaction, the partitions that have taken records of it.
    private var writtenBy: [String: Set<TopicPartition>] = [:]

    init(seed: UInt64, version: Int16, isVerified: Bool = true) throws {
        self.isVerified = isVerified
        time = VirtualTime(seed: seed)
        var settings = TransactionSettings()
        settings.timeoutCheck = 2_000
        self.settings = settings
        // Two of the IDs are so old that their epochs run out during the run.
        for number in 0..<2 {
            var old = Transaction(
                "id-\(number)", producerID: ProducerID(Int64(1_000_000 + number)), timeoutMilliseconds: 1,
                time.now)
            old.producerEpoch = ProducerEpoch(.max - 2 - Int16(time.random.next() % (number == 0 ? 3 : 12)))
            try log.plant(TransactionRecord.state(old), time.now)
        }
        runtime = CoordinatorRuntime(machine: try .replaying(log, settings), log: log)
        for number in 0..<4 {
            let partition = TopicPartition(topic: "events", partition: Int32(number))
            partitions[partition] = SimulatedPartition()
            later(.restart(partition), in: pick(5_000, 60_000))
        }
        activate()
        for number in 0..<9 {
            producers.append(SimulatedProducer(id: "id-\(number % 3)", version: version))
            // The incarnations of an ID come one after the other, while those before go on.
            wake(number, in: Int64(number / 3) * pick(5_000, 20_000) + pick(0, 2_000))
        }
        later(.crash, in: pick(10_000, 30_000))
    }

    func wake(_ number: Int, in delay: Int64) { later(.wake(number), in: delay) }

    /// In an order of their own: that of the keys is another in every dictionary.
    var sortedPartitions: [TopicPartition] { partitions.keys.sorted { $0.partition < $1.partition } }

    private func activate() {
        let own = life
        runtime.carryOutOrder = { [unowned self] order in
            for partition in order.partitions { send(order, partition, own) }
        }
        runtime.activate(endOffset: log.endOffset, now)
        commitLater()
    }

    // MARK: The coordinator

    private func commitLater() {
        if log.records.count > log.committedCount {
            later(.commit(count: log.records.count, life: life), in: pick(0, isCalm ? 5 : 40))
        }
        time.schedule(.timers, at: runtime.nextDeadline)
    }

    private func submit(_ request: TransactionRequest, reply: @escaping (TransactionResponse) -> Void) {
        log.refusal = happens(1, in: 50) ? .unavailable : nil
        runtime.submit(request, random: .zero, now, reply: reply)
        log.refusal = nil
        commitLater()
    }

    /// With a producer ID where one is needed, as a broker does it.
    private func serve(
        _ request: TransactionRequest, reply: @escaping (TransactionResponse) -> Void
    ) {
        submit(request) { [self] response in
            guard case .producerIDNeeded = response else { return reply(response) }
            nextProducerID += 1
            let fresh = ProducerID(nextProducerID)
            switch request {
            case .begin(let asked, _): submit(.begin(asked, fresh: fresh), reply: reply)
            case .end(let asked, let version, _):
                submit(.end(asked, clientVersion: version, fresh: fresh), reply: reply)
            default: Issue.record("\(request) needs no producer ID")
            }
        }
    }

    private func crash() throws {
        crashCount += 1
        life += 1
        let kept =
            log.committedCount + Int(draw() % UInt64(log.records.count - log.committedCount + 1))
        runtime.end(.notCoordinator)
        log.truncate(to: kept)
        time.forgetTimer()
        later(.loaded(life: life), in: pick(0, 2_000))
        later(.crash, in: pick(10_000, 40_000))
    }

    // MARK: Partitions

    /// A partition that does not have the transaction open asks the coordinator first, over the network
    /// (KIP-890).
    private func append(_ number: Int, _ call: Int, _ partition: TopicPartition, _ batch: SimulatedBatch) {
        if !isVerified { return write(number, call, partition, batch, .none) }
        guard let verification = partitions[partition]?.beginVerification(batch) else {
            return write(number, call, partition, batch, .verified(by: nil))
        }
        questionCount += 1
        let question = Event.question(producer: number, call: call, partition, batch, verification)
        if !happens(1, in: 15) { later(question, in: pick(0, 40)) }
        if happens(1, in: 15) { later(question, in: pick(0, 4_000)) }
    }

    private func answer(
        _ number: Int, _ call: Int, _ partition: TopicPartition, _ batch: SimulatedBatch,
        _ verification: TransactionVerification
    ) {
        let what = TransactionPartitions(
            transactionalID: batch.transactionalID, producer: batch.producer, partitions: [partition])
        serve(batch.version >= 2 ? .add(what, clientVersion: 2) : .verify(what)) { [self] response in
            guard case .partitions(let codes) = response else { return }
            if happens(1, in: 15) { return }
            later(
                .confirmation(
                    producer: number, call: call, partition, batch, verification, codes.first ?? .none),
                in: happens(1, in: 15) ? pick(0, 20_000) : pick(0, 40))
        }
    }

    private func write(
        _ number: Int, _ call: Int, _ partition: TopicPartition, _ batch: SimulatedBatch,
        _ requirement: TransactionVerification.Requirement
    ) {
        guard let (code, isNew) = partitions[partition]?.append(batch, requirement) else {
            return
        }
        if isNew { writtenBy[batch.name, default: []].insert(partition) }
        respond(number, call, .partitions([code]))
    }

    private func respond(_ number: Int, _ call: Int, _ response: TransactionResponse) {
        if happens(1, in: 12) { return }
        later(.response(producer: number, call: call, response), in: pick(0, 60))
    }

    // MARK: Markers

    private func send(_ order: MarkerOrder, _ partition: TopicPartition, _ life: Int) {
        later(.marker(life: life, order, partition), in: pick(0, isCalm ? 10 : 400))
    }

    private func mark(_ order: MarkerOrder, _ partition: TopicPartition, _ life: Int) {
        let hasOwnEpoch = order.transactionVersion >= 2
        // What a coordinator that is gone has sent comes before what the next one sends, or not at all; an
        // epoch for each transaction makes that needless.
        if life != self.life && !hasOwnEpoch { return }
        if happens(1, in: 8) { return send(order, partition, life) }
        guard partitions[partition]?.mark(order, coordinatorEpoch: Int32(life)) == true else {
            return send(order, partition, life)
        }
        if hasOwnEpoch && happens(1, in: 10) {
            later(.marker(life: life, order, partition), in: pick(0, 10_000))
        }
        later(.marked(life: life, order, partition), in: pick(0, 50))
    }

    // MARK: Events

    func run(until end: Int64) throws {
        while let event = time.next(until: end) {
            try handle(event)
            if eventCount % 1_000 == 0 { try checkReplay() }
        }
    }

    private func handle(_ event: Event) throws {
        switch event {
        case .wake(let number): act(number)
        case .request(let number, let call, let request):
            serve(request) { [self] in respond(number, call, $0) }
        case .append(let number, let call, let partition, let batch): append(number, call, partition, batch)
        case .question(let number, let call, let partition, let batch, let verification):
            answer(number, call, partition, batch, verification)
        case .confirmation(let number, let call, let partition, let batch, let verification, let code):
            if code != .none { return respond(number, call, .partitions([code])) }
            write(number, call, partition, batch, .verified(by: verification))
        case .response(let number, let call, let response): handleResponse(response, call, number)
        case .marker(let life, let order, let partition): mark(order, partition, life)
        case .marked(let life, let order, let partition):
            if happens(1, in: 8) { return send(order, partition, life) }
            guard life == self.life else { return }
            submit(.marked(transactionalID: order.transactionalID, order.producer, [partition])) { _ in }
        case .commit(let count, let life):
            guard life == self.life, count > log.committedCount else { return }
            log.commit(count)
            runtime.advance()
            commitLater()
        case .timers:
            time.forgetTimer()
            runtime.fireTimers(now)
            commitLater()
        case .crash: if !isCalm { try crash() }
        case .loaded(let life):
            guard life == self.life else { return }
            runtime = CoordinatorRuntime(machine: try .replaying(log, settings), log: log)
            log.commit()
            activate()
        case .restart(let partition):
            partitions[partition]?.restart()
            if !isCalm { later(.restart(partition), in: pick(5_000, 60_000)) }
        }
    }

    // MARK: Checks

    /// What a new process would read is what this one has, but for what is not in the log.
    private func checkReplay() throws {
        if runtime.stage != .active { return }
        let replayed = try TransactionMachine.replaying(log, settings)
        let live = runtime.machine
        #expect(Set(replayed.entries.keys) == Set(live.entries.keys))
        for (id, entry) in live.entries {
            #expect(replayed.entries[id]?.transaction == entry.transaction)
            #expect(entry.unmarked.isSubset(of: entry.transaction.partitions))
            if !entry.transaction.state.isPrepared { #expect(entry.unmarked.isEmpty) }
        }
    }

    /// All faults end; nothing is left undecided, and what producers were told is so.
    /// - Returns: what is not as it has to be.
    func settle() throws -> [String] {
        time.isCalm = true
        try run(until: now.monotonicMilliseconds + 10_000)
        // Producers stop where they are; the coordinator ends what they have begun.
        time.remove { event in
            if case .wake = event { true } else { false }
        }
        try run(until: now.monotonicMilliseconds + 120_000)
        #expect(runtime.stage == .active && runtime.waitingCount == 0)
        for (id, entry) in runtime.machine.entries {
            #expect(entry.transaction.state.isIdle, "\(id) is \(entry.transaction.state)")
        }
        var faults = sortedPartitions.flatMap { partitions[$0]?.faults ?? [] }
        for (partition, state) in partitions where !state.isStable {
            faults.append("a transaction hangs on \(partition)")
        }
        for (name, outcome) in told {
            for partition in outcome.written where partitions[partition]?.outcomes[name] != outcome.isCommit {
                faults.append("\(name) in \(partition) did not end as its producer was told")
            }
        }
        for (name, written) in writtenBy {
            let outcomes = Set(written.map { partitions[$0]?.outcomes[name] })
            if outcomes.count != 1 || outcomes.contains(nil) { faults.append("\(name) is torn: \(outcomes)") }
            if uncommitted.contains(name) && outcomes != [false] {
                faults.append("\(name) was never to be committed")
            }
        }
        return faults
    }
}
