internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication

/// What lanes have found for a fetch.
struct FetchYield {
    var byteCount = 0
    /// Has to be told now, whatever the client would wait for.
    var isUrgent = false

    mutating func add(_ item: FetchItem) {
        byteCount += item.answer.byteCount
        isUrgent = isUrgent || item.answer.isUrgent
    }

    mutating func add(_ other: FetchYield) {
        byteCount += other.byteCount
        isUrgent = isUrgent || other.isUrgent
    }
}

/// The partitions of a fetch that belong to one lane: read there, and waiting there for more.
final class FetchGroup: FetchWaiter, @unchecked Sendable {
    // @unchecked: touched on the owner's lane only, but for `add` and what never changes.

    private var items: [FetchItem] = []
    private let operation: FetchOperation
    let owner: BrokerLane
    private(set) var isFinished = false
    /// What the request says about a follower's log holds for the first read of its fetch only.
    private var isFirstRead: Bool

    init(_ item: FetchItem, operation: FetchOperation, owner: BrokerLane, expecting count: Int) {
        items.reserveCapacity(count)
        items.append(item)
        self.operation = operation
        self.owner = owner
        isFirstRead = !operation.hasRead
    }

    /// Adds a partition, on the connection's lane: before the first read, or in a session between two reads.
    func add(_ item: FetchItem) { items.append(item) }

    /// Reads the partitions. If they have fewer bytes than `fetch.min.bytes`, they are read again when one of
    /// them has more.
    /// - Parameter mayWait: whether there will be another look.
    func read(mayWait: Bool) -> FetchYield {
        var yield = FetchYield()
        for item in items {
            let left = operation.terms.maximumByteCount - yield.byteCount
            do throws(ReplicaError) {
                try read(item, left: left, isFirst: yield.byteCount == 0)
            } catch {
                item.answer = FetchAnswer(ErrorMapping.code(error))
                item.reason = "\(error)"
                if case .log(_, .offsetOutOfRange(_, let start, _)) = error {
                    item.answer.logStartOffset = start
                }
            }
            yield.add(item)
        }
        isFirstRead = false
        if mayWait && !yield.isUrgent && yield.byteCount < operation.terms.minimumByteCount { register() }
        return yield
    }

    /// The owner's lane takes nothing more: it has stopped.
    func refuse() -> FetchYield {
        for item in items { item.answer = FetchAnswer(.notLeaderOrFollower) }
        return FetchYield(isUrgent: true)
    }

    // The answer is built in its place, and the terms are read in theirs: copies of either cost more than
    // the read.

    private func read(_ item: FetchItem, left: Int, isFirst: Bool) throws(ReplicaError) {
        let isFollower = operation.terms.replica != nil
        let replica = try replica(item.part.topicPartition, leaderEpoch: item.part.leaderEpoch)
        if item.part.topicID != .none && replica.topicID != item.part.topicID {
            item.answer = FetchAnswer(.inconsistentTopicID)
            return
        }
        let leader = replica as? LeaderReplica
        if let leader, let answer = try answerWithoutRecords(item.part, leader) {
            item.answer = answer
            return
        }
        if !isFollower,
            let diverging = replica.divergence(
                from: item.part.fetchOffset, lastFetchedEpoch: item.part.lastFetchedEpoch)
        {
            item.answer = FetchAnswer(diverging, replica.log)
            return
        }
        let limit = max(0, min(item.part.byteLimit, left))
        item.answer.take(
            try replica.read(
                from: item.part.fetchOffset, maximumByteCount: limit, limit: operation.terms.isolation))
        if let part = item.sessionPart, item.answer.byteCount == 0, isComplete(item, leader) {
            item.answer.isComplete = true
            wait(part, at: replica)
        }
        item.answer.isCrowdedOut = !isFirst && limit < item.part.byteLimit
        // A batch is sent whole, but only the first of an answer may be larger than what was allowed.
        if !isFirst && item.answer.byteCount > limit { item.answer.dropRecords() }
        item.answer.topicNumber = replica.topicNumber
        if operation.terms.wantsAborted {
            item.answer.abortedTransactions = try aborted(item.part, item.answer, replica.log)
        }
        guard isFollower, let leader else { return }
        item.answer.isThrottled = leader.assignment.isThrottledAsLeader
        // Woken without new records: others were deleted, which the follower is to do too.
        item.answer.hasDeletion =
            !isFirstRead && item.part.logStartOffset >= .zero
            && item.part.logStartOffset < item.answer.logStartOffset
    }

    /// See `FetchAnswer.isComplete`.
    private func isComplete(_ item: FetchItem, _ leader: LeaderReplica?) -> Bool {
        let end = operation.terms.wantsAborted ? item.answer.lastStableOffset : item.answer.highWatermark
        guard item.part.fetchOffset == end else { return false }
        guard let follower = operation.terms.replica, let leader else { return true }
        return end == leader.log.writtenEndOffset && leader.hasAllInSync(follower: follower.nodeID)
    }

    /// What the leader answers without looking for records; nil if it has to look.
    private func answerWithoutRecords(
        _ part: FetchPart, _ leader: LeaderReplica
    ) throws(ReplicaError) -> FetchAnswer? {
        let core = owner.core
        guard let follower = operation.terms.replica else {
            guard let consumer = operation.terms.consumer,
                let preferred = core.preferredReplica(of: leader, for: consumer, from: part.fetchOffset)
            else { return nil }
            var answer = FetchAnswer(leader.log)
            answer.preferredReplica = preferred
            return answer
        }
        let diverging =
            isFirstRead
            ? try leader.takeProgress(progress(part, follower), now: core.monotonicTime)
            : leader.divergence(from: part.fetchOffset, lastFetchedEpoch: part.lastFetchedEpoch)
        if let diverging { return FetchAnswer(diverging, leader.log) }
        // A follower that only reports its progress.
        if part.byteLimit == 0 { return FetchAnswer(leader.log) }
        guard leader.isThrottled(follower: follower.nodeID),
            let pause = core.replicas.throttles.leader.pause(now: core.monotonicTime)
        else { return nil }
        var answer = FetchAnswer(leader.log)
        answer.throttlePause = pause
        return answer
    }

    /// Followers and clients that know nothing of other replicas read from the leader.
    private func replica(
        _ partition: TopicPartition, leaderEpoch: LeaderEpoch
    ) throws(ReplicaError) -> any ReadableReplica {
        operation.terms.consumer == nil
            ? try owner.core.leader(of: partition, leaderEpoch: leaderEpoch)
            : try owner.core.replica(of: partition, leaderEpoch: leaderEpoch)
    }

    private func progress(_ part: FetchPart, _ replica: FetchingReplica) -> FollowerProgress {
        FollowerProgress(
            nodeID: replica.nodeID, brokerEpoch: replica.brokerEpoch, fetchOffset: part.fetchOffset,
            syncedEndOffset: part.syncedEndOffset, logStartOffset: part.logStartOffset,
            lastFetchedEpoch: part.lastFetchedEpoch, requestNumber: replica.requestNumber)
    }

    private func aborted(
        _ part: FetchPart, _ answer: FetchAnswer, _ log: PartitionLog
    ) throws(ReplicaError) -> [FetchResponse.AbortedTransaction] {
        guard let slice = answer.slice else { return [] }
        do throws(LogError) {
            return try log.abortedTransactions(from: part.fetchOffset, upTo: slice.nextOffset).map {
                FetchResponse.AbortedTransaction(producerID: $0.producerID, firstOffset: $0.firstOffset)
            }
        } catch {
            throw .log(part.topicPartition, error)
        }
    }

    private func register() {
        for (index, item) in items.enumerated() where !item.isWatched && !item.answer.isComplete {
            guard let replica = try? replica(item.part.topicPartition, leaderEpoch: .none) else { continue }
            if let part = item.sessionPart {
                wait(part, at: replica)
            } else {
                item.isWatched = true
                replica.wait(self, part: index, limit: operation.terms.isolation)
            }
        }
    }

    private func wait(_ part: FetchSessionPart, at replica: any ReadableReplica) {
        part.wait(
            at: replica, limit: operation.terms.isolation, on: owner.core.lane,
            for: operation.context.core.lane)
    }

    func partitionAdvanced(part: Int) {
        items[part].isWatched = false
        if isFinished { return }
        let home = operation.context.broker
        if home === owner { return operation.wake() }
        _ = home.core.lane.submit(from: owner.core.lane, mayVisit: true) { [self] in operation.wake() }
    }

    /// The fetch was answered. On the owner's lane.
    func finish() { isFinished = true }

    /// Whether any partition holds this.
    var isWaiting: Bool { items.contains(where: \.isWatched) }
}
