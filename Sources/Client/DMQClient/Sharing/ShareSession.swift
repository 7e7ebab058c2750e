internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat
internal import SystemIO
internal import Transport

/// A share consumer's session with one broker. Each request has the next epoch, so one is in flight at a
/// time. None is repeated: the locks end with the session's connection. On the client's lane.
final class ShareSession {
    private typealias Verdicts = [SharedPartition: [HeldRecords.Verdict]]

    /// Held records with their times on the lane's clock.
    private struct Lease {
        let held: HeldRecords
        var lastProgress: UInt64
        var nextRenewal: UInt64
        var end: UInt64
        /// A renewal together with others was refused, so it is renewed alone to find the lost one.
        var isSuspect = false
    }

    private let node: Int32
    /// Drops its sessions when it closes, which ends the cycle.
    private let fetcher: ShareFetcher
    var assigned: [SharedPartition: TopicPartition] = [:]
    /// The partitions that the broker has in the session.
    private var registered: [SharedPartition: TopicPartition] = [:]
    private var leases: [Lease] = []
    private var epoch = ShareSession.openingEpoch
    private var lockMilliseconds: Int64 = 0
    private var brokerRenews = false
    /// When the request in flight was sent.
    private var sentAt: UInt64?
    private(set) var isFetching = false
    /// The partitions for which the request in flight has acknowledgements.
    private var acknowledged: [SharedPartition: TopicPartition] = [:]
    /// Callers that wait for the acknowledgements in flight, and for the unsent ones.
    private var flushes: (sent: [() -> Void], unsent: [() -> Void]) = ([], [])
    private var closed: (() -> Void)?
    private var backoff: Backoff
    private(set) var lastFetch: UInt64 = 0
    private var nextFetch: UInt64 = 0
    private var timer: TimerID?

    private static let openingEpoch: Int32 = 0
    private static let closingEpoch: Int32 = -1
    /// A fetch delays acknowledgements and renewals, so it waits only so long while records are held.
    private static let shortWaitMilliseconds: Int64 = 100
    /// These mean that the broker has none of the partition's locks any more.
    private static let lostPartitionCodes: [ErrorCode] = [
        .notLeaderOrFollower, .unknownTopicID, .unknownTopicOrPartition,
    ]

    private var core: ClientCore { fetcher.core }
    private var configuration: ShareConsumerConfiguration { fetcher.configuration }
    private var hasUnsent: Bool { leases.contains { $0.held.hasUnsent } }

    init(_ node: Int32, _ fetcher: ShareFetcher) {
        self.node = node
        self.fetcher = fetcher
        backoff = fetcher.core.makeBackoff()
    }

    /// Whether the response to the request in flight is late.
    var isOverdue: Bool {
        let limit = configuration.waitMilliseconds.addingSaturated(core.configuration.unavailableMilliseconds)
        return sentAt.map { $0.adding(milliseconds: limit) < core.lane.now } ?? false
    }

    var isBusy: Bool { sentAt != nil }
    var canFetch: Bool { !assigned.isEmpty && nextFetch <= core.lane.now }

    /// Calls `done` when all acknowledgements so far have a result.
    func flush(_ done: @escaping () -> Void) {
        if hasUnsent {
            flushes.unsent.append(done)
            return advance()
        }
        if acknowledged.isEmpty { done() } else { flushes.sent.append(done) }
    }

    func close(_ done: @escaping () -> Void) {
        // Without records there is no reason to wait for a fetch: the end of the connection ends the session.
        if leases.isEmpty { return done() }
        closed = done
        advance()
    }

    /// Gives up the session and its locks. The next fetch opens a new one.
    func abandon(_ error: ClientError) {
        if !acknowledged.isEmpty { fetcher.failAcknowledgement(error) }
        dropLeases(error) { _ in true }
        (epoch, registered) = (Self.openingEpoch, [:])
    }

    /// Sends the most urgent request, unless one is in flight.
    func advance() {
        guard sentAt == nil else { return }
        let now = core.lane.now
        leases.removeAll { $0.held.isSettled }
        dropLeases(expiry) { $0.end <= now }
        if !hasUnsent { for done in exchange(&flushes.unsent, with: []) { done() } }

        if closed != nil { return sendClose() }
        if leases.contains(where: { $0.nextRenewal <= now || $0.isSuspect }), sendRenewal() { return }
        // A fetch would hold a commit back, and would add the partitions that it names to the session.
        let needsOwnRequest =
            !flushes.unsent.isEmpty || leases.contains { $0.held.hasUnsent && assigned[$0.held.id] == nil }
        if !needsOwnRequest, let demand = fetcher.demand(from: self) {
            return sendFetch(recordCount: demand.recordCount, waitMilliseconds: demand.waitMilliseconds)
        }
        if hasUnsent { return send(acknowledgeRequest(takeVerdicts()), handle: noteResults) }
        setTimer()
    }

    private func setTimer() {
        if let timer = timer.take() { core.lane.cancel(timer) }
        let now = core.lane.now
        let times = leases.map { min($0.nextRenewal, $0.end) } + [nextFetch]
        guard let next = times.filter({ $0 > now }).min() else { return }
        timer = core.lane.schedule(afterMilliseconds: Int64((next - now) / 1_000_000) + 1) { [weak self] in
            self?.advance()
        }
    }

    // MARK: Requests

    /// - Parameter handle: throws the error of the whole response.
    private func send<Request: RequestMessage>(
        _ request: Request, handle: @escaping (Answer<Request.Response>) throws(ClientError) -> Void
    ) {
        sentAt = core.lane.now
        let finish = { [self] (result: Result<Answer<Request.Response>, ClientError>) -> Void in
            do throws(ClientError) {
                epoch = SerialNumber.next(after: epoch)
                try handle(try result.get())
            } catch {
                abandon(error)
                pauseFetching(after: error)
            }
            (sentAt, isFetching, acknowledged) = (nil, false, [:])
            for done in exchange(&flushes.sent, with: []) { done() }
            advance()
            // It may be the turn of another now.
            fetcher.advanceSessions()
        }
        guard let link = fetcher.links.link(to: node) else { return finish(.failure(.absent(.node(node)))) }
        let limit = core.configuration.requestMilliseconds.addingSaturated(configuration.waitMilliseconds)
        core.send(request, to: link, milliseconds: limit, finish)
    }

    private func pauseFetching(after error: ClientError) {
        nextFetch = core.lane.moment(afterMilliseconds: max(1, core.pause(&backoff)))
        if error.isRetriable && error.code != .shareSessionLimitReached {
            core.metadata.markStale()
        } else {
            fetcher.failReader(error)
        }
    }

    private func refusal(
        _ api: APIKey, _ code: ErrorCode, _ message: String?, in partition: TopicPartition? = nil
    ) -> ClientError {
        let subject = partition.map { "\($0)" } ?? "group \(configuration.groupID)"
        return .refused(broker: "\(node)", api: api, subject: subject, code: code, message: message)
    }

    // MARK: Fetching

    private func sendFetch(recordCount: Int, waitMilliseconds: Int64) {
        (lastFetch, isFetching) = (core.lane.now, true)
        var verdicts = takeVerdicts()
        for id in assigned.keys where registered[id] == nil && verdicts[id] == nil { verdicts[id] = [] }
        let forgotten = Dictionary(grouping: registered.keys.filter { assigned[$0] == nil }, by: \.topicID)
        registered = assigned
        let isHolding = leases.contains { !$0.held.isSettled }
        let wait = min(
            waitMilliseconds, isHolding ? fetcher.shortWait(atMost: Self.shortWaitMilliseconds) : .max)
        var request = ShareFetchRequest(
            groupID: configuration.groupID, memberID: fetcher.membership.memberID, shareSessionEpoch: epoch,
            maxWaitMilliseconds: Int32(wait), minBytes: 1, maxBytes: Int32(configuration.maximumByteCount),
            maxRecords: Int32(recordCount), batchSize: Int32(recordCount), shareAcquireMode: 1)
        request.forgottenTopicsData = forgotten.map {
            .init(topicID: $0.key, partitions: $0.value.map(\.index))
        }
        for (topicID, entries) in Dictionary(grouping: verdicts, by: \.key.topicID) {
            var topic = ShareFetchRequest.FetchTopic(topicID: topicID)
            for (id, verdicts) in entries {
                let batches = Self.batches(verdicts)
                topic.partitions.append(.init(partitionIndex: id.index, acknowledgementBatches: batches))
            }
            request.topics.append(topic)
        }
        send(request, handle: receiveRecords)
    }

    private func receiveRecords(_ answer: Answer<ShareFetchResponse>) throws(ClientError) {
        let body = answer.body
        if body.errorCode != .none { throw refusal(.shareFetch, body.errorCode, body.errorMessage) }
        lockMilliseconds = Int64(max(body.acquisitionLockTimeoutMilliseconds, 3))
        brokerRenews = answer.version >= 2
        var failure: ClientError?
        var hasRecords = false
        for topic in body.responses {
            for data in topic.partitions {
                let id = SharedPartition(topicID: topic.topicID, index: data.partitionIndex)
                noteResult(id, data.acknowledgeErrorCode, data.acknowledgeErrorMessage)
                guard let partition = registered[id] else { continue }
                if data.errorCode != .none {
                    failure = refusal(.shareFetch, data.errorCode, data.errorMessage, in: partition)
                } else if !data.acquiredRecords.isEmpty {
                    fetcher.deliver(try hold(data, id, partition, answer))
                    hasRecords = true
                }
            }
        }
        if let failure { pauseFetching(after: failure) } else { backoff.reset() }
        // One failing partition must not slow the others down.
        if hasRecords { nextFetch = 0 }
    }

    private func hold(
        _ data: ShareFetchResponse.PartitionData, _ id: SharedPartition, _ partition: TopicPartition,
        _ answer: Answer<ShareFetchResponse>
    ) throws(ClientError) -> ShareBatch {
        let acquired = data.acquiredRecords.sorted { $0.firstOffset < $1.firstOffset }
        var offsets = RangeSet<Int64>()
        for run in acquired {
            let (first, last) = (run.firstOffset.rawValue, run.lastOffset.rawValue)
            guard first >= 0, first <= last, last < Int64.max else {
                throw .malformed(
                    node: answer.node, api: .shareFetch, reason: "it has the offsets \(first) to \(last)")
            }
            offsets.insert(contentsOf: first..<last + 1)
        }
        // The broker delivers a record again only after its lock has ended.
        dropLeases(expiry) { $0.held.id == id && $0.held.overlaps(offsets) }
        let held = HeldRecords(id, partition, offsets: offsets)
        leases.append(
            Lease(
                held: held, lastProgress: core.lane.now, nextRenewal: renewalTime,
                end: core.lane.moment(afterMilliseconds: lockMilliseconds)))

        let (start, range) = (answer.frame.range.lowerBound, data.records.range ?? 0..<0)
        let fetched = FetchedRecords(
            partition: partition, position: acquired[0].firstOffset,
            nextPosition: acquired[acquired.count - 1].lastOffset + 1, highWatermark: Offset(-1),
            logStart: Offset(-1),
            bytes: BufferSlice(answer.frame.buffer, (start + range.lowerBound)..<(start + range.upperBound)),
            aborted: [], checksChecksums: configuration.checksChecksums, skipsAborted: false)
        return ShareBatch(held: held, fetched: fetched, acquired: acquired)
    }

    // MARK: Acknowledging

    private func takeVerdicts() -> Verdicts {
        var verdicts: Verdicts = [:]
        for index in leases.indices where leases[index].held.hasUnsent {
            let held = leases[index].held
            verdicts[held.id, default: []] += held.takeUnsent()
            acknowledged[held.id] = held.partition
            leases[index].lastProgress = core.lane.now
        }
        flushes = (flushes.unsent, [])
        return verdicts
    }

    private static func batches(_ verdicts: [HeldRecords.Verdict]) -> [ShareFetchRequest.AcknowledgementBatch]
    {
        let ascending = verdicts.sorted { $0.offsets.lowerBound < $1.offsets.lowerBound }
        return ascending.map {
            var batch = ShareFetchRequest.AcknowledgementBatch(
                firstOffset: Offset($0.offsets.lowerBound), lastOffset: Offset($0.offsets.upperBound - 1),
                acknowledgeTypes: [$0.type.rawValue])
            if let report = $0.report { batch.unknownTaggedFields = [report.field] }
            return batch
        }
    }

    private func acknowledgeRequest(_ verdicts: Verdicts) -> ShareAcknowledgeRequest {
        var request = ShareAcknowledgeRequest(
            groupID: configuration.groupID, memberID: fetcher.membership.memberID, shareSessionEpoch: epoch)
        for (topicID, entries) in Dictionary(grouping: verdicts, by: \.key.topicID) {
            var topic = ShareAcknowledgeRequest.AcknowledgeTopic(topicID: topicID)
            for (id, verdicts) in entries {
                let batches = Self.batches(verdicts).map {
                    var batch = ShareAcknowledgeRequest.AcknowledgementBatch(
                        firstOffset: $0.firstOffset, lastOffset: $0.lastOffset,
                        acknowledgeTypes: $0.acknowledgeTypes)
                    batch.unknownTaggedFields = $0.unknownTaggedFields
                    return batch
                }
                topic.partitions.append(.init(partitionIndex: id.index, acknowledgementBatches: batches))
            }
            request.topics.append(topic)
        }
        return request
    }

    private func results(
        _ body: ShareAcknowledgeResponse
    ) throws(ClientError) -> [(SharedPartition, ShareAcknowledgeResponse.PartitionData)] {
        if body.errorCode != .none { throw refusal(.shareAcknowledge, body.errorCode, body.errorMessage) }
        return body.responses.flatMap { topic in
            topic.partitions.map { (SharedPartition(topicID: topic.topicID, index: $0.partitionIndex), $0) }
        }
    }

    private func noteResults(_ answer: Answer<ShareAcknowledgeResponse>) throws(ClientError) {
        for (id, data) in try results(answer.body) { noteResult(id, data.errorCode, data.errorMessage) }
    }

    private func noteResult(_ id: SharedPartition, _ code: ErrorCode, _ message: String?) {
        guard let partition = acknowledged.removeValue(forKey: id), code != .none else { return }
        let error = refusal(.shareAcknowledge, code, message, in: partition)
        fetcher.failAcknowledgement(error)
        if Self.lostPartitionCodes.contains(code) { dropLeases(error) { $0.held.id == id } }
    }

    private func sendClose() {
        if epoch == Self.openingEpoch {
            closed.take()?()
            return
        }
        var request = acknowledgeRequest(takeVerdicts())
        request.shareSessionEpoch = Self.closingEpoch
        send(request) { [self] (answer: Answer<ShareAcknowledgeResponse>) throws(ClientError) in
            try noteResults(answer)
            abandon(.closed)
        }
    }

    // MARK: Locks

    private var expiry: ClientError {
        refusal(
            .shareAcknowledge, .invalidRecordState, "the lock has expired, so the record is delivered again")
    }

    /// Leaves time for a second attempt.
    private var renewalTime: UInt64 {
        core.lane.moment(afterMilliseconds: min(lockMilliseconds / 3, configuration.lockCheckMilliseconds))
    }

    private func dropLeases(_ error: @autoclosure () -> ClientError, where isLost: (Lease) -> Bool) {
        for lease in leases where isLost(lease) {
            lease.held.lose(error())
            if lease.held.hasUnsent { fetcher.failAcknowledgement(error()) }
        }
        leases.removeAll { $0.held.isLost }
    }

    /// Renewals have a request of their own: a group may refuse them, and with them all acknowledgements
    /// of the partition.
    /// - Returns: whether there was anything to renew.
    private func sendRenewal() -> Bool {
        var verdicts: Verdicts = [:]
        var renewed: Set<ObjectIdentifier> = []
        let suspect = leases.firstIndex(where: \.isSuspect)
        for (index, lease) in leases.enumerated() where suspect == nil || suspect == index {
            leases[index].nextRenewal = renewalTime
            leases[index].isSuspect = false
            let limit = lease.lastProgress.adding(milliseconds: configuration.renewalMilliseconds)
            guard brokerRenews, core.lane.now < limit, !lease.held.open.isEmpty else { continue }
            for range in lease.held.open.ranges {
                verdicts[lease.held.id, default: []].append(.init(offsets: range, type: .renew))
            }
            renewed.insert(ObjectIdentifier(lease.held))
        }
        if verdicts.isEmpty { return suspect != nil && sendRenewal() }
        var request = acknowledgeRequest(verdicts)
        request.isRenewAck = true
        send(request) { [self] (answer: Answer<ShareAcknowledgeResponse>) throws(ClientError) in
            let results = try results(answer.body)
            lockMilliseconds = Int64(max(answer.body.acquisitionLockTimeoutMilliseconds, 3))
            // Counted from the response, or the renewals of a slow broker would crowd out the rest.
            for index in leases.indices { leases[index].nextRenewal = renewalTime }
            for (id, data) in results {
                noteRenewal(data) { $0.held.id == id && renewed.contains(ObjectIdentifier($0.held)) }
            }
        }
        return true
    }

    private func noteRenewal(_ result: ShareAcknowledgeResponse.PartitionData, of isRenewed: (Lease) -> Bool)
    {
        let indices = leases.indices.filter { isRenewed(leases[$0]) }
        guard let first = indices.first else { return }
        let (code, message) = (result.errorCode, result.errorMessage)
        // Only the message tells a lost lock from a group that allows no renewals, in Kafka too.
        let lacksLock = code == .invalidRecordState && message?.lowercased().contains("renew") != true
        if code == .none {
            for index in indices { leases[index].end = core.lane.moment(afterMilliseconds: lockMilliseconds) }
        } else if lacksLock && indices.count > 1 {
            for index in indices { leases[index].isSuspect = true }
        } else if lacksLock || Self.lostPartitionCodes.contains(code) {
            let error = refusal(.shareAcknowledge, code, message, in: leases[first].held.partition)
            dropLeases(error, where: isRenewed)
        }
    }
}
