internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat
internal import Replication
internal import SystemIO

/// A batch of a producer, on its way to another broker.
struct ForwardedRecords {
    let partition: TopicPartition
    let records: BufferSlice
    let acks: RequiredAcks
    /// Empty outside of transactions.
    let transactionalID: String
    /// Of the producer's request. What a batch does to a transaction depends on it.
    let version: Int16
    let milliseconds: Int64

    /// The newest version that names topics, which every broker can serve.
    static let newestVersion: Int16 = 12

    fileprivate var request: ProduceRequest {
        ProduceRequest(
            transactionalID: transactionalID.isEmpty ? nil : transactionalID, acks: acks.rawValue,
            timeoutMilliseconds: Int32(clamping: milliseconds),
            topicData: [
                .init(
                    name: partition.topic,
                    partitionData: [
                        .init(
                            index: partition.partition,
                            records: .external(position: 0, byteCount: records.byteCount))
                    ])
            ])
    }
}

/// Forwards records of one partition to its new leader, in order. Called on one lane.
///
/// The leader may not have heard of its election yet. So the first batch goes alone, again and again, until
/// it is not refused with NOT_LEADER_OR_FOLLOWER; the others follow then. Once a batch has failed, later
/// ones are refused, because they would overtake it.
///
/// Batches that are in flight by then rely on the leader's check of sequence numbers. That check begins with
/// a producer's first batch, so its later ones wait until the leader has accepted that.
final class ForwardingRoute {
    private enum State { case probing, open, broken }

    let leader: PeerBroker
    private let core: LaneCore
    private var state = State.probing
    /// Behind the first, until the route is open.
    private var waiting: [(ForwardedRecords, (ProduceAnswer) -> Void)] = []
    private var attemptsLeft = 200
    /// The producers whose sequence numbers the leader checks. Kafka accepts any number from others.
    private var knownProducers: Set<ProducerID>
    /// The later batches of producers whose first batch has no answer yet.
    private var laterBatches: [ProducerID: [(ForwardedRecords, (ProduceAnswer) -> Void)]] = [:]

    private static let pauseMilliseconds: Int64 = 1
    private static let gapReason = "the producer's earlier records may be missing"

    init(_ core: LaneCore, to leader: PeerBroker, knownProducers: [ProducerID]) {
        self.knownProducers = Set(knownProducers)
        self.core = core
        self.leader = leader
    }

    func send(_ records: ForwardedRecords, _ done: @escaping (ProduceAnswer) -> Void) {
        guard let header = try? RecordBatchHeader(parsing: records.records.bytes), header.hasProducerID else {
            return enqueue(records, done)
        }
        let producer = header.producerID
        if laterBatches[producer] != nil {
            return laterBatches[producer, default: []].append((records, done))
        }
        if knownProducers.contains(producer) { return enqueue(records, done) }
        guard header.baseSequence.rawValue == 0 else { return done(ProduceAnswer(unsent: Self.gapReason)) }
        laterBatches[producer] = []
        enqueue(records) { [self] answer in
            // The answer may cause further batches, which must queue up after those that wait.
            done(answer)
            if answer.error == .none { knownProducers.insert(producer) }
            for (records, done) in laterBatches.removeValue(forKey: producer) ?? [] { send(records, done) }
        }
    }

    private func enqueue(_ records: ForwardedRecords, _ done: @escaping (ProduceAnswer) -> Void) {
        if state != .probing { return transmit(records, done) }
        waiting.append((records, done))
        if waiting.count == 1 { sendFirst() }
    }

    private func sendFirst() {
        transmit(waiting[0].0) { [self] answer in
            attemptsLeft -= 1
            // Records that may be in the log are repeated only if the leader can recognize them.
            let batch = waiting[0].0.records
            let header = try? RecordBatchHeader(parsing: batch.bytes)
            let mayRepeat = answer.isBeforeAppend || header?.hasProducerID == true
            if answer.error == .notLeaderOrFollower && mayRepeat && attemptsLeft > 0 && state == .probing {
                core.lane.schedule(afterMilliseconds: Self.pauseMilliseconds) { [self] in sendFirst() }
                return
            }
            if state == .probing { state = answer.error == .none ? .open : .broken }
            let all = waiting
            waiting = []
            for (records, done) in all.dropFirst() { transmit(records, done) }
            all[0].1(answer)
        }
    }

    private func transmit(_ records: ForwardedRecords, _ done: @escaping (ProduceAnswer) -> Void) {
        if state == .broken { return done(ProduceAnswer(unsent: "earlier records could not be forwarded")) }
        let version = min(records.version, ForwardedRecords.newestVersion)
        core.peers.forward(
            records.request, version: version, [records.records], to: leader,
            milliseconds: records.milliseconds
        ) { [self] result in
            if case .failure = result { state = .broken }
            switch result {
            case .success(let answer):
                guard let response = answer.body.responses.first?.partitionResponses.first else {
                    state = .broken
                    return done(ProduceAnswer(.unknownServerError))
                }
                if state == .open && response.errorCode != .none { state = .broken }
                // A producer that hears of a gap may send its open batches again under a new epoch.
                let isGap = response.errorCode == .outOfOrderSequenceNumber
                done(isGap ? ProduceAnswer(unsent: Self.gapReason) : ProduceAnswer(forwarded: response))
            case .failure(.unreachable(let attempts)):
                done(ProduceAnswer(unsent: attempts.joined(separator: "; ")))
            case .failure(let error):
                // Whether the records were written is not known.
                done(ProduceAnswer(.requestTimedOut, "\(error)"))
            }
        }
    }
}

extension ProduceAnswer {
    fileprivate init(unsent reason: String) {
        self.init(.notLeaderOrFollower, reason)
        isBeforeAppend = true
    }

    /// The answer of a partition's new leader.
    fileprivate init(forwarded response: ProduceResponse.PartitionProduceResponse) {
        self.init(
            response.errorCode, response.errorMessage,
            recordIndexes: response.recordErrors.map(\.batchIndex))
        baseOffset = response.baseOffset
        logAppendTime = Timestamp(response.logAppendTimeMilliseconds)
        logStartOffset = response.logStartOffset
        isForwarded = true
        isBeforeAppend = response.isRefusedBeforeAppend
    }
}
