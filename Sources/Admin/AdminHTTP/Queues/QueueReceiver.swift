internal import AdminViews
internal import Base
internal import KafkaProtocol
internal import Queues
internal import RecordFormat
internal import SystemIO
internal import TextFormats

/// One receive call. It asks the leaders of a topic in turn until one has records: asking all at once would
/// lock more records than the caller wants.
final class QueueReceiver {
    private let call: Call
    private let group: String
    private let topic: String
    private let subscription: QueueSubscription
    /// The partitions of each leader.
    private let shares: [[Int32]]
    private let member: UniqueID
    private var deadline: UInt64
    private var turn = 0
    private var received: [(receipt: Receipt, record: Record, deliveryCount: Int16)] = []
    private var lockMilliseconds: Int32?
    private var failure: RequestRefusal?

    /// How long one of several leaders may wait for records.
    private static let turnMilliseconds: Int64 = 100
    /// The same for the only leader. A caller that has gone may still lock records for this time.
    private static let longTurnMilliseconds: Int64 = 500

    /// Whether the caller has closed its connection, or has sent its next request.
    private var hasCallerMovedOn: Bool {
        let sources: [any Pollable] = [call.connection.socket]
        return sources.waitUntilReadable(nanoseconds: 0).contains(true)
    }

    private var now: UInt64 { call.server.timeSource.monotonicNanoseconds() }

    init(_ call: Call) throws(RequestRefusal) {
        self.call = call
        group = call.text("group")
        topic = call.text("topic")
        let described = try TopicEndpoints.describe(topic, call)
        subscription = QueueSubscription(
            group: ExactName(group), topic: topic, topicID: described.topicID,
            partitionCount: described.partitions.count)
        let (high, low) = SystemRandom.identifier()
        member = UniqueID(high: high, low: low)
        // In random order, so that a busy leader does not starve the others.
        var random = SeededGenerator(seed: low)
        let byLeader = Dictionary(grouping: described.partitions.filter { $0.leaderID >= 0 }, by: \.leaderID)
        shares = byLeader.values.map { $0.map(\.partitionIndex) }.shuffled(using: &random)
        let wait = min(call.integer("waitMs"), Int64(call.timeoutMilliseconds))
        deadline = call.server.timeSource.monotonicNanoseconds().adding(milliseconds: wait)
    }

    func run() throws(RequestRefusal) -> CallStep<HTTPAnswer> {
        if shares.isEmpty { throw RequestRefusal(.leaderNotAvailable, nil, subject: "topic \(topic)") }
        let limit = now.adding(milliseconds: Int64(call.timeoutMilliseconds))
        return try subscription.register(as: member, until: limit, call)
            .then { (_: Void) throws(RequestRefusal) -> CallStep<HTTPAnswer> in try self.askNextLeader() }
    }

    private func askNextLeader() throws(RequestRefusal) -> CallStep<HTTPAnswer> {
        let isFirstRound = turn < shares.count
        let left = Int64((deadline - min(deadline, now)) / 1_000_000)
        if !received.isEmpty { return .done(answer) }
        if !isFirstRound {
            if let failure { throw failure }
            if left == 0 || hasCallerMovedOn { return .done(answer) }
        }
        let partitions = shares[turn % shares.count]
        turn += 1
        let wait =
            isFirstRound
            ? 0 : min(left, shares.count == 1 ? Self.longTurnMilliseconds : Self.turnMilliseconds)
        let question = LeaderQuestion(
            partition: TopicPartition(topic: topic, partition: partitions[0]),
            request: request(partitions, waitMilliseconds: wait), version: 2, call: call
        ) { response in
            response.errorCode == .none
                && response.responses.flatMap(\.partitions).allSatisfy {
                    $0.errorCode == .notLeaderOrFollower
                }
        }
        return try question.ask().then {
            (fetched: (ShareFetchResponse, BufferSlice)) throws(RequestRefusal) -> CallStep<HTTPAnswer> in
            let gaps = try self.collect(fetched.0, fetched.1)
            // More records may follow right after the gaps.
            if !gaps.isEmpty { self.turn -= 1 }
            return try QueueAcknowledger(gaps, self.call).run().then {
                (_: QueueAcknowledger.Failures) throws(RequestRefusal) -> CallStep<HTTPAnswer> in
                try self.askNextLeader()
            }
        }
    }

    private func request(_ partitions: [Int32], waitMilliseconds: Int64) -> ShareFetchRequest {
        let limit = Int32(call.integer("limit"))
        return ShareFetchRequest(
            groupID: group, memberID: "\(member)", shareSessionEpoch: ShareSessions.sessionlessEpoch,
            maxWaitMilliseconds: Int32(waitMilliseconds), minBytes: 1,
            maxBytes: Int32(call.integer("maxBytes")),
            maxRecords: limit, batchSize: limit, shareAcquireMode: 1,
            topics: [
                .init(topicID: subscription.topicID, partitions: partitions.map { .init(partitionIndex: $0) })
            ])
    }

    /// - Returns: acknowledgements for the acquired offsets that have no record.
    private func collect(_ response: ShareFetchResponse, _ frame: BufferSlice) throws(RequestRefusal)
        -> [Receipt: AcknowledgeType]
    {
        try RequestRefusal.check(response.errorCode, response.errorMessage, subject: "group \(group)")
        lockMilliseconds = response.acquisitionLockTimeoutMilliseconds
        var gaps: [Receipt: AcknowledgeType] = [:]
        for data in response.responses.flatMap(\.partitions) {
            let partition = TopicPartition(topic: topic, partition: data.partitionIndex)
            let subject = RecordEndpoints.subject(partition)
            if data.errorCode == .notLeaderOrFollower {
                // The next call finds the new leader.
                deadline = 0
            } else if data.errorCode != .none {
                failure = RequestRefusal(data.errorCode, data.errorMessage, subject: subject)
            }
            // Strict acquisition bounds the number of offsets by the limit.
            var counts: [Offset: Int16] = [:]
            for run in data.acquiredRecords {
                for offset in run.firstOffset.rawValue...run.lastOffset.rawValue {
                    counts[Offset(offset)] = run.deliveryCount
                }
            }
            guard let first = counts.keys.min() else { continue }
            let read = try FetchedBatches(
                frame, FetchResponse.PartitionData(records: data.records), from: first, limit: counts.count,
                subject: subject
            ) { counts[$0.offset] != nil }
            let delivery = Receipt.Delivery(member: member, partition: partition)
            for record in read.records {
                guard let count = counts.removeValue(forKey: record.offset) else { continue }
                received.append((Receipt(delivery: delivery, offset: record.offset), record, count))
            }
            for offset in counts.keys { gaps[Receipt(delivery: delivery, offset: offset)] = .gap }
        }
        return gaps
    }

    private var answer: HTTPAnswer {
        let asBase64 = call.text("encoding") == "base64"
        let decoder = CallDecoder(call)
        return HTTPAnswer.json { json in
            json.field("lockMs", lockMilliseconds)
            json.objects("records", received) { one, json in
                json.field("receipt", "\(one.receipt)")
                json.field("deliveryCount", one.deliveryCount)
                json.field("partition", one.receipt.delivery.partition.partition)
                let decoded = decoder?.decode(one.record) ?? []
                RecordJSON.write(one.record, decoded: decoded, asBase64: asBase64, &json)
            }
        }
    }
}
