internal import Base
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Synchronization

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
/// Serves one fetch after the other, see `RequestMemory`.
final class FetchLaneBatch: FetchWaiter, @unchecked Sendable {
    // @unchecked: the owner's lane has it from `read` until it reports, and the connection's between reads.
    // `watched` is always the owner's, which partitions call at any time; `firstPart` is atomic for that.

    /// About the memory that one takes without its lists.
    private static let memoryByteCount = 224

    /// The lane of the connection.
    private let home: BrokerLane
    private let owner: BrokerLane
    /// That of the owner.
    let laneIndex: Int
    /// Nil between fetches.
    private var operation: FetchOperation?
    private var terms = FetchOptions()
    private var items: [FetchItem] = []
    /// What the request says about a follower's log holds for the first read of its fetch only.
    private var isFirstRead = false
    /// Whether there will be another read.
    private var mayWait = false
    /// Of the last read.
    private var yield = FetchYield()
    /// The number under which the first item waits at its partition. Numbers go on from fetch to fetch,
    /// because partitions keep those of answered fetches for a while: all lower ones are finished.
    private let firstPart = Atomic(0)
    /// Which items wait at their partitions, and the number of the first.
    private var watched: (firstPart: Int, items: [Bool]) = (0, [])

    init(home: BrokerLane, owner: BrokerLane) {
        self.home = home
        self.owner = owner
        laneIndex = owner.index
    }

    // MARK: On the connection's lane

    /// Takes the partitions of a fetch from now on.
    func begin(_ operation: FetchOperation, _ terms: FetchOptions, isFirstRead: Bool) {
        self.operation = operation
        self.terms = terms
        self.isFirstRead = isFirstRead
    }

    /// Adds a partition: before the first read, or in a session between two reads.
    func add(_ item: FetchItem) { items.append(item) }

    /// Has the owner read the partitions, and tell the operation what it has found. If they have fewer bytes
    /// than `fetch.min.bytes`, the operation is woken when one of them has more.
    /// - Parameter mayWait: whether there will be another read.
    func read(mayWait: Bool) {
        self.mayWait = mayWait
        if owner === home {
            readAll()
            return report()
        }
        if owner.core.lane.submit(from: home.core.lane, mayVisit: true, { [self] in readAway() }) { return }
        // The owner's lane takes nothing more: it has stopped.
        for item in items { item.take(FetchAnswer(.notLeaderOrFollower)) }
        operation?.finishReading(FetchYield(isUrgent: true))
    }

    private func report() { operation?.finishReading(yield) }

    /// News that was on its way when a fetch ended wakes the next for nothing, which costs that one a read.
    private func wake() { operation?.wake() }

    /// Leaves the group to a later fetch. No read is under way.
    func retire() {
        firstPart.add(items.count, ordering: .relaxed)
        operation = nil
        items.clearForReuse()
        home.memory.fetchGroups[laneIndex].keep(
            self, byteCount: Self.memoryByteCount + items.reservedByteCount)
    }

    // MARK: On the owner's lane

    private func readAway() {
        owner.quotas.count(for: operation?.context.caller, readAll)
        _ = home.core.lane.submit(from: owner.core.lane, mayVisit: true) { [self] in report() }
    }

    private func readAll() {
        var yield = FetchYield()
        for (index, item) in items.enumerated() where !isUnchanged(item, index) {
            let left = terms.maximumByteCount - yield.byteCount
            do throws(ReplicaError) {
                try read(item, left: left, isFirst: yield.byteCount == 0)
            } catch {
                item.take(FetchAnswer(ErrorMapping.code(error)))
                item.reason = "\(error)"
                if case .log(_, .offsetOutOfRange(_, let start, _)) = error {
                    item.answer.logStartOffset = start
                }
            }
            yield.add(item)
        }
        self.yield = yield
        isFirstRead = false
        if mayWait && !yield.isUrgent && yield.byteCount < terms.minimumByteCount { register() }
    }

    /// Whether a consumer had all records of the partition at the last read, and has waited there since.
    @inline(__always)
    private func isUnchanged(_ item: FetchItem, _ index: Int) -> Bool {
        !isFirstRead && terms.replica == nil && watched.firstPart == firstPart.load(ordering: .relaxed)
            && index < watched.items.count && watched.items[index] && isComplete(item, nil)
    }

    private func read(_ item: FetchItem, left: Int, isFirst: Bool) throws(ReplicaError) {
        let isFollower = terms.replica != nil
        let replica = try replica(item.topicPartition, leaderEpoch: item.asked.leaderEpoch)
        if item.topicID != .none && replica.topicID != item.topicID {
            item.take(FetchAnswer(.inconsistentTopicID))
            return
        }
        let leader = replica as? LeaderReplica
        if let leader, let answer = try answerWithoutRecords(item.asked, leader) {
            item.take(answer)
            return
        }
        if !isFollower,
            let diverging = replica.divergence(
                from: item.asked.fetchOffset, lastFetchedEpoch: item.asked.lastFetchedEpoch)
        {
            item.take(FetchAnswer(diverging, replica.log))
            return
        }
        let limit = max(0, min(Int(item.asked.maxBytes), left))
        item.take(
            try replica.read(
                from: item.asked.fetchOffset, maximumByteCount: limit, limit: terms.isolation))
        if let part = item.sessionPart, item.answer.byteCount == 0, isComplete(item, leader) {
            item.answer.isComplete = true
            wait(part, at: replica)
        }
        item.answer.isCrowdedOut = !isFirst && limit < Int(item.asked.maxBytes)
        // A batch is sent whole, but only the first of an answer may be larger than what was allowed.
        if !isFirst && item.answer.byteCount > limit { item.dropRecords() }
        item.answer.topicNumber = replica.topicNumber
        if terms.wantsAborted {
            item.abortedTransactions = try aborted(item, replica.log)
        }
        guard isFollower, let leader else { return }
        item.answer.isThrottled = leader.assignment.isThrottledAsLeader
        // Woken without new records: others were deleted, which the follower is to do too.
        item.answer.hasDeletion =
            !isFirstRead && item.asked.logStartOffset >= .zero
            && item.asked.logStartOffset < item.answer.logStartOffset
    }

    /// See `FetchAnswer.isComplete`.
    private func isComplete(_ item: FetchItem, _ leader: LeaderReplica?) -> Bool {
        let end = terms.wantsAborted ? item.answer.lastStableOffset : item.answer.highWatermark
        guard item.asked.fetchOffset == end else { return false }
        guard let follower = terms.replica, let leader else { return true }
        return end == leader.log.writtenEndOffset && leader.hasAllInSync(follower: follower.nodeID)
    }

    /// What the leader answers without looking for records; nil if it has to look.
    private func answerWithoutRecords(
        _ part: FlatFetchRequest.Partition, _ leader: LeaderReplica
    ) throws(ReplicaError) -> FetchAnswer? {
        let core = owner.core
        guard let follower = terms.replica else {
            guard let consumer = terms.consumer,
                let preferred = core.preferredReplica(of: leader, for: consumer, from: part.fetchOffset)
            else { return nil }
            var answer = FetchAnswer(leader.log)
            answer.preferredReplica = preferred
            return answer
        }
        let diverging =
            isFirstRead
            ? try leader.takeProgress(progress(part, follower), now: core.monotonicTime)
            : leader.divergence(of: progress(part, follower))
        if let diverging { return FetchAnswer(diverging, leader.log) }
        // A follower that only reports its progress.
        if part.maxBytes == 0 { return FetchAnswer(leader.log) }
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
        terms.mayReadFollowers
            ? try owner.core.replica(of: partition, leaderEpoch: leaderEpoch)
            : try owner.core.leader(of: partition, leaderEpoch: leaderEpoch)
    }

    private func progress(_ part: FlatFetchRequest.Partition, _ replica: FetchingReplica) -> FollowerProgress
    {
        FollowerProgress(
            nodeID: replica.nodeID, brokerEpoch: replica.brokerEpoch, fetchOffset: part.fetchOffset,
            syncedEndOffset: part.syncedEndOffset, logStartOffset: part.logStartOffset,
            lastFetchedEpoch: part.lastFetchedEpoch, requestNumber: replica.requestNumber)
    }

    private func aborted(
        _ item: FetchItem, _ log: PartitionLog
    ) throws(ReplicaError) -> [FetchResponse.AbortedTransaction] {
        guard let slice = item.slice else { return [] }
        do throws(LogError) {
            return try log.abortedTransactions(from: item.asked.fetchOffset, upTo: slice.nextOffset).map {
                FetchResponse.AbortedTransaction(producerID: $0.producerID, firstOffset: $0.firstOffset)
            }
        } catch {
            throw .log(item.topicPartition, error)
        }
    }

    private func register() {
        let first = firstPart.load(ordering: .relaxed)
        if watched.firstPart != first {
            watched.firstPart = first
            watched.items.clearForReuse()
        }
        while watched.items.count < items.count { watched.items.append(false) }
        for (index, item) in items.enumerated() where !watched.items[index] && !item.answer.isComplete {
            guard let replica = try? replica(item.topicPartition, leaderEpoch: .none) else { continue }
            if let part = item.sessionPart {
                wait(part, at: replica)
            } else {
                watched.items[index] = true
                replica.wait(self, part: first + index, limit: terms.isolation)
            }
        }
    }

    private func wait(_ part: FetchSessionPart, at replica: any ReadableReplica) {
        part.wait(at: replica, limit: terms.isolation, on: owner.core.lane, for: home.core.lane)
    }

    func isFinished(part: Int) -> Bool { part < firstPart.load(ordering: .relaxed) }

    func partitionAdvanced(part: Int) {
        // The part is not finished, so `register` has seen no later fetch than its own.
        watched.items[part - watched.firstPart] = false
        if home === owner { return wake() }
        _ = home.core.lane.submit(from: owner.core.lane, mayVisit: true) { [self] in wake() }
    }
}
