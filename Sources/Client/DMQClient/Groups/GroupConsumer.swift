internal import Base
public import RecordFormat

/// Reads topics together with the other members of a consumer group. Each partition has one reader in the
/// group.
///
///     var configuration = GroupConsumerConfiguration(groupID: "billing", topics: ["orders"])
///     configuration.start = .earliest
///     try await client.withGroupConsumer(configuration) { consumer in
///         for try await record in consumer.records {
///             try await handle(record)
///         }
///     }
///
/// A record counts as handled when the loop asks for the next one. Offsets of handled records are committed
/// every `commitMilliseconds`, before other members get the partitions, and at the end. After a crash the
/// records since the last commit are read again, so handlers see each record at least once.
///
/// A consumer has one reader, which also takes part in rebalances, between two records. The other methods can
/// be called from any task.
public final class GroupConsumer: @unchecked Sendable {
    // @unchecked: everything that changes is inside `state`, which has a lock.

    struct State {
        var owned: Set<TopicPartition> = []
        /// Where the record or batch begins that the reader handles at the moment.
        var current: (partition: TopicPartition, start: Offset)?
        var lastCommit: UInt64 = 0
        /// The topics of the last rebalance, with their numbers of partitions.
        var topics: NameDictionary<Int> = [:]
        var lastLook: UInt64 = 0
        var isClosed = false
    }

    public let configuration: GroupConsumerConfiguration
    let client: Client
    let consumer: Consumer
    let member: any GroupMembership
    let state = Locked(State())

    /// The member joins the group when reading begins.
    /// - Throws: if the configuration is invalid.
    public init(_ client: Client, _ configuration: GroupConsumerConfiguration) throws(ClientError) {
        try configuration.check()
        _ = try configuration.subscription.expression()
        self.client = client
        self.configuration = configuration
        var fetching = configuration.fetching
        fetching.resetPosition = fetching.resetPosition ?? .earliest
        let consumer = try Consumer(client, fetching)
        self.consumer = consumer
        let wake: @Sendable () -> Void = { [queue = consumer.queue] in queue.interrupt() }
        member =
            configuration.groupProtocol == .classic
            ? GroupMember(client, configuration, wake: wake)
            : CoordinatedMember(client, configuration, wake: wake)
    }

    var now: UInt64 { client.core.lane.timeSource.monotonicNanoseconds() }

    // MARK: Reading

    /// The records as copies, one by one.
    public var records: ConsumerRecords { ConsumerRecords(source: self) }

    /// The records of one partition after the other, in place, as they were fetched.
    public var batches: FetchedBatches { FetchedBatches(source: self) }

    /// How long one wait for records lasts at most.
    private static let waitMilliseconds: Int64 = 1_000

    /// What is due between two records: a rebalance, a commit, a look at the topics.
    /// - Returns: false if reading ends.
    private func attend() async throws(ClientError) -> Bool {
        noteHandled()
        while !Task.isCancelled {
            if state.withLock({ $0.isClosed }) { return false }
            try await lookAtTopics()
            let change = member.poll(now: now)
            if change == .none {
                if isCommitDue(now) { try await commitAutomatically() }
                return true
            }
            do throws(ClientError) {
                try await rebalance(change)
            } catch {
                // Cancelling the task ends the wait for the other members.
                if case .closed = error, Task.isCancelled { return false }
                // The next loop tries again.
                member.requestRebalance()
                throw error
            }
        }
        return false
    }

    private func fetch() async throws(ClientError) -> FetchedRecords? {
        // A reader that waits for records is not slow: it has to be back before it would count as that.
        let halfPollInterval = Int64(max(configuration.pollMilliseconds / 2, 1))
        let pause = min(configuration.commitMilliseconds ?? .max, Self.waitMilliseconds, halfPollInterval)
        return try await consumer.fetch(milliseconds: pause)
    }

    private func setCurrent(_ partition: TopicPartition, _ start: Offset) {
        state.withLock { $0.current = (partition, start) }
    }

    // MARK: Commits

    private func isCommitDue(_ now: UInt64) -> Bool {
        guard let pause = configuration.commitMilliseconds else { return false }
        return now >= state.withLock { $0.lastCommit }.adding(milliseconds: pause)
    }

    /// Commits the offsets of all handled records, if the configuration has automatic commits.
    func commitAutomatically() async throws(ClientError) {
        if configuration.commitMilliseconds == nil { return }
        state.withLock { $0.lastCommit = now }
        do throws(ClientError) {
            let offsets = try await positions().map { ($0.key, GroupOffset(offset: $0.value)) }
            for some in GroupOffset.commits(of: offsets, group: configuration.groupID) {
                try await commit(some.mapValues(\.offset))
            }
        } catch {
            // The next `poll` tells about a loss; everything else is repeated with the next commit.
            if error.recovery == .giveUp && error.code != .rebalanceInProgress { throw error }
        }
    }

    /// For each partition the offset after the handled records. The record or batch that the reader has at
    /// the moment does not count.
    func positions() async throws(ClientError) -> [TopicPartition: Offset] {
        let (owned, current) = state.withLock { ($0.owned, $0.current) }
        var positions = try await consumer.progress().mapValues(\.position).filter { owned.contains($0.key) }
        // If this is not the reader's task, the reader may have taken another record meanwhile.
        for case let place? in [state.withLock { $0.current }, current]
        where positions[place.partition] != nil {
            positions[place.partition] = place.start
        }
        return positions
    }

    /// As `positions`, including the record or batch that the reader has at the moment.
    func readPositions() async throws(ClientError) -> [TopicPartition: Offset] {
        let owned = assignment
        return try await consumer.progress().mapValues(\.position).filter { owned.contains($0.key) }
    }

    /// Continues at the committed offsets, after a transaction that was aborted.
    public func rewind() async throws(ClientError) {
        let owned = assignment
        let committed = try await GroupOffsets(client, member, configuration).committed(owned)
        for partition in owned {
            let place = committed[partition]
            try await consumer.seek(
                partition, to: place.map { .offset($0.offset) } ?? configuration.start,
                epoch: place?.epoch ?? .none)
        }
    }

    /// Commits the offset after a record.
    /// - Throws: `membershipLost` if another member may have the partition.
    public func commit(_ record: ConsumerRecord) async throws(ClientError) {
        try await commit([record.partition: record.nextOffset])
    }

    /// Commits the offset after a batch.
    /// - Throws: as for a record.
    public func commit(_ batch: FetchedRecords) async throws(ClientError) {
        try await commit([batch.partition: batch.nextPosition])
    }

    /// Commits offsets: for each partition the offset of the next record to read.
    /// - Throws: as for a record.
    public func commit(_ offsets: [TopicPartition: Offset]) async throws(ClientError) {
        let owned = state.withLock { $0.owned }
        if let foreign = offsets.keys.first(where: { !owned.contains($0) }) {
            throw .membershipLost(
                group: configuration.groupID, reason: "\(foreign) is not assigned to this member")
        }
        do throws(ClientError) {
            try await GroupOffsets(client, member, configuration).commit(consumer.commits(offsets))
        } catch {
            guard let loss = error.code.flatMap({ PartitionLoss($0) }) else { throw error }
            member.lose(loss)
            throw .membershipLost(
                group: configuration.groupID, reason: "the coordinator has removed this member")
        }
        // Otherwise the automatic commit of `close` would go back to the start of the current record.
        state.withLock { state in
            guard let (partition, start) = state.current, let offset = offsets[partition] else { return }
            state.current = (partition, max(start, offset))
        }
    }

    // MARK: Partitions

    /// The partitions that this member reads.
    public var assignment: Set<TopicPartition> { state.withLock { $0.owned } }

    /// Continues at another position.
    public func seek(_ partition: TopicPartition, to position: StartPosition) async throws(ClientError) {
        try await consumer.seek(partition, to: position)
    }

    /// Reads no records of these partitions until `resume` is called. The member keeps them.
    public func pause(_ partitions: Set<TopicPartition>) async throws(ClientError) {
        try await consumer.pause(partitions)
    }

    /// Reads records of these partitions again.
    public func resume(_ partitions: Set<TopicPartition>) async throws(ClientError) {
        try await consumer.resume(partitions)
    }

    /// The number of records of each partition that the reader has not got yet, counted in offsets.
    /// Partitions that were not fetched yet are missing.
    public func lag() async throws(ClientError) -> [TopicPartition: Int64] { try await consumer.lag() }

    // MARK: The end

    /// Commits the offsets of handled records, if commits are automatic, and leaves the group. The record or
    /// batch at which a loop was left does not count as handled: `commit` it before.
    public func close() async throws(ClientError) {
        let isFirst = state.withLock { state in
            defer { state.isClosed = true }
            return !state.isClosed
        }
        if !isFirst { return }
        var failure: ClientError?
        do throws(ClientError) {
            if !assignment.isEmpty { try await commitAutomatically() }
        } catch {
            failure = error
        }
        await member.leave()
        consumer.close()
        if let failure { throw failure }
    }
}

extension GroupConsumer: RecordSource {
    func nextBatch() async throws(ClientError) -> FetchedRecords? {
        while try await attend() {
            guard let fetched = try await fetch() else { continue }
            setCurrent(fetched.partition, fetched.position)
            return fetched
        }
        return nil
    }

    func nextRecord() async throws(ClientError) -> ConsumerRecord? {
        while try await attend() {
            if let record = consumer.nextCopy() {
                setCurrent(record.partition, record.offset)
                return record
            }
            if let fetched = try await fetch() { try consumer.keepCopies(of: fetched) }
        }
        return nil
    }

    /// Counts the record at which a loop was left as handled, so that `close` commits it.
    @_spi(Commands) public func noteHandled() { state.withLock { $0.current = nil } }

    func readyRecord() -> ConsumerRecord? {
        let now = now
        if member.poll(now: now) != .none || isCommitDue(now) { return nil }
        guard let record = consumer.nextCopy() else { return nil }
        setCurrent(record.partition, record.offset)
        return record
    }
}

extension Client {
    /// Runs `body` with a member of a group, and has it commit and leave the group at the end, also if `body`
    /// throws or its task is cancelled.
    @discardableResult
    public func withGroupConsumer<Value>(
        _ configuration: GroupConsumerConfiguration, isolation actor: isolated (any Actor)? = #isolation,
        _ body: (GroupConsumer) async throws -> Value
    ) async throws -> Value {
        let consumer = try GroupConsumer(self, configuration)
        let value: Value
        do {
            value = try await body(consumer)
        } catch {
            try? await consumer.close()
            throw error
        }
        try await consumer.close()
        return value
    }
}
