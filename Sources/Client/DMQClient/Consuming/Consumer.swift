internal import Base
public import RecordFormat
internal import SystemIO
internal import Transport

/// Reads records of partitions that its user assigns. It has one reader, and fetches up to
/// `prefetchByteCount` ahead of it.
///
///     let consumer = try Consumer(client)
///     consumer.assign([TopicPartition(topic: "events", partition: 0): .earliest])
///     for try await record in consumer.records {
///         print(record.partition, record.offset, record.value ?? [])
///     }
///
/// `records` copies every record; `batches` returns the result of each fetch in place. `poll` and `fetch` do
/// the same with a time-out.
public final class Consumer: @unchecked Sendable {
    // @unchecked: nothing changes after `init`; what the parts hold is behind a lock or on the lane.

    public let configuration: ConsumerConfiguration
    private let client: Client
    let queue: FetchQueue
    private let fetcher: Fetcher
    private let kept = Locked<[KeptDecompressor]>([])
    private let copies = Locked(RecordCopies())
    private let epochs = Locked<[TopicPartition: ReadEpochs]>([:])

    /// - Throws: if the configuration is invalid.
    public init(_ client: Client, _ configuration: ConsumerConfiguration = ConsumerConfiguration())
        throws(ClientError)
    {
        try configuration.check()
        var configuration = configuration
        configuration.rack = configuration.rack ?? client.configuration.rack
        self.client = client
        self.configuration = configuration
        queue = FetchQueue(limit: max(configuration.prefetchByteCount, 1))
        fetcher = Fetcher(client.core, configuration, queue)
        let fetcher = self.fetcher
        if !client.core.lane.submit({ fetcher.start() }) { throw .closed }
    }

    deinit { close() }

    /// Replaces the assigned partitions and drops records that were fetched but not read. Reading throws if a
    /// topic or partition does not exist.
    public func assign(_ partitions: [TopicPartition: StartPosition]) {
        let fetcher = self.fetcher
        copies.withLock { $0 = RecordCopies() }
        epochs.withLock { $0 = [:] }
        let number = queue.beginAssignment()
        _ = client.core.lane.submit { fetcher.assign(partitions, number) }
    }

    /// Adds partitions to the assigned ones, and keeps the positions of those.
    public func add(_ partitions: [TopicPartition: StartPosition]) {
        if partitions.isEmpty { return }
        let fetcher = self.fetcher
        _ = client.core.lane.submit { fetcher.add(partitions) }
    }

    /// Adds partitions of a group, at their committed offsets if they have one, and otherwise at `start`.
    func add(
        _ partitions: Set<TopicPartition>, at committed: [TopicPartition: FetchPosition],
        or start: StartPosition
    ) {
        var starts: [TopicPartition: StartPosition] = [:]
        for partition in partitions {
            starts[partition] = committed[partition].map { .offset($0.offset) } ?? start
            epochs.withLock { $0[partition] = committed[partition].map { ReadEpochs($0) } }
        }
        if starts.isEmpty { return }
        let fetcher = self.fetcher
        _ = client.core.lane.submit { [starts] in fetcher.add(starts, epochs: committed.mapValues(\.epoch)) }
    }

    /// Offsets with the leader epochs of the records before them, as far as the reader has got these.
    func commits(_ offsets: [TopicPartition: Offset]) -> [TopicPartition: GroupOffset] {
        var commits: [TopicPartition: GroupOffset] = [:]
        for (partition, offset) in offsets {
            commits[partition] = GroupOffset(offset: offset, leaderEpoch: epoch(before: offset, partition))
        }
        return commits
    }

    private func epoch(before offset: Offset, _ partition: TopicPartition) -> LeaderEpoch {
        epochs.withLock { $0[partition]?.epoch(before: offset) } ?? .none
    }

    /// Stops reading partitions, and drops their records that were fetched but not read.
    public func remove(_ partitions: Set<TopicPartition>) async throws(ClientError) {
        if partitions.isEmpty { return }
        copies.withLock { _ = $0.drop(partitions) }
        epochs.withLock { epochs in for partition in partitions { epochs[partition] = nil } }
        try await change { $0.remove(partitions) }
    }

    /// Continues at another position, also after a final error of the partition.
    public func seek(_ partition: TopicPartition, to position: StartPosition) async throws(ClientError) {
        try await seek(partition, to: position, epoch: .none)
    }

    /// - Parameter epoch: of the record before an offset.
    func seek(_ partition: TopicPartition, to position: StartPosition, epoch: LeaderEpoch)
        async throws(ClientError)
    {
        copies.withLock { _ = $0.drop([partition]) }
        var read: ReadEpochs?
        if case .offset(let offset) = position {
            read = ReadEpochs(FetchPosition(offset: offset, epoch: epoch))
        }
        epochs.withLock { [read] in $0[partition] = read }
        try await change { $0.seek(partition, to: position, epoch: epoch) }
    }

    /// Returns no records of these partitions until `resume` is called. Their positions stay.
    public func pause(_ partitions: Set<TopicPartition>) async throws(ClientError) {
        let dropped = copies.withLock { $0.drop(partitions) }
        let epoch = dropped.map { self.epoch(before: $0.offset, $0.partition) } ?? .none
        try await change { fetcher in
            fetcher.setPaused(true, partitions)
            if let (partition, offset) = dropped {
                fetcher.seek(partition, to: .offset(offset), epoch: epoch)
            }
        }
    }

    /// Returns records of these partitions again.
    public func resume(_ partitions: Set<TopicPartition>) async throws(ClientError) {
        try await change { $0.setPaused(false, partitions) }
    }

    private func change(_ body: @escaping @Sendable (Fetcher) -> Void) async throws(ClientError) {
        let fetcher = self.fetcher
        let _: Bool = try await client.perform { _, completion in
            body(fetcher)
            completion(.success(true))
        }
    }

    /// For each partition the offset of the next record that the reader gets, and the end of the records that
    /// it may get, nil before the first response.
    func progress() async throws(ClientError) -> [TopicPartition: (position: Offset, end: Offset?)] {
        let fetcher = self.fetcher
        var progress: [TopicPartition: (position: Offset, end: Offset?)] = try await client.perform {
            _, completion in completion(.success(fetcher.progress()))
        }
        if let (partition, offset) = copies.withLock({ $0.next }) { progress[partition]?.position = offset }
        return progress
    }

    /// The number of records of each partition that the reader has not got yet, counted in offsets.
    /// Partitions that were not fetched yet are missing.
    public func lag() async throws(ClientError) -> [TopicPartition: Int64] {
        try await progress().compactMapValues { place in place.end.map { max($0 - place.position, 0) } }
    }

    /// The next records of any partition, in place. Records that a loop over `records` has left are returned
    /// by `poll` only.
    /// - Parameter milliseconds: how long to wait for records.
    /// - Returns: nil if there were none in this time, or if the task was cancelled.
    /// - Throws: an error of a partition that is final. The other partitions can still be read.
    public func fetch(milliseconds: Int64) async throws(ClientError) -> FetchedRecords? {
        try await next(milliseconds: max(milliseconds, 0))
    }

    /// - Parameter milliseconds: nil waits without a limit.
    /// - Returns: nil also if the task was cancelled.
    func next(milliseconds: Int64?) async throws(ClientError) -> FetchedRecords? {
        // The fetcher has passed a damaged batch and the good ones behind it, which must not be skipped.
        if let (partition, offset) = copies.withLock({ $0.withheld }) {
            let epoch = epoch(before: offset, partition)
            try await change { $0.seek(partition, to: .offset(offset), epoch: epoch) }
            copies.withLock { $0.noteFetchedAgain() }
        }
        if let error = copies.withLock({ $0.failure.take() }) { throw error }
        if let (item, makesRoom) = queue.popFirst() {
            if makesRoom { goOn() }
            return try unwrap(item)
        }
        if milliseconds == 0 { return nil }
        let (queue, lane, fetcher) = (self.queue, client.core.lane, self.fetcher)
        let item: FetchQueue.Item? = await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                guard let number = queue.wait(continuation) else { return }
                if Task.isCancelled { return queue.giveUp(number) }
                let isTaken = lane.submit {
                    fetcher.pump()
                    if let milliseconds { fetcher.giveUp(number, afterMilliseconds: milliseconds) }
                }
                if !isTaken { queue.close() }
            }
        } onCancel: {
            queue.giveUp()
        }
        guard let item else { return nil }
        return try unwrap(item)
    }

    /// Copies of the next records of any partition. Empty if there were none in this time, if all of them are
    /// hidden by the isolation level, or if the task was cancelled.
    /// - Throws: as `fetch`. The records before a damaged batch are returned first. The next call
    ///   fetches that batch again, unless `seek` has moved past it.
    public func poll(milliseconds: Int64) async throws(ClientError) -> [ConsumerRecord] {
        let left = copies.withLock { $0.takeAll() }
        if !left.isEmpty { return left }
        guard let fetched = try await fetch(milliseconds: milliseconds) else { return [] }
        try keepCopies(of: fetched)
        return copies.withLock { $0.takeAll() }
    }

    /// Copies fetched records.
    /// - Throws: if the first batch is damaged. If a later one is, the next fetch throws.
    func keepCopies(of fetched: FetchedRecords) throws(ClientError) {
        // Taken and put back by one reader at a time.
        let taken = kept.withLock { $0.popLast() } ?? KeptDecompressor()
        defer { kept.withLock { $0.append(taken) } }
        try copies.withLock { (copies) throws(ClientError) in try copies.load(fetched, taken.decompressor) }
    }

    /// The next copied record that was not returned yet.
    func nextCopy() -> ConsumerRecord? { copies.withLock { $0.takeNext() } }

    private func unwrap(_ item: FetchQueue.Item) throws(ClientError) -> FetchedRecords {
        switch item {
        case .records(let records):
            epochs.withLock { $0[records.partition, default: ReadEpochs()].add(records) }
            return records
        case .failure(let error): throw error
        }
    }

    private func goOn() {
        let fetcher = self.fetcher
        _ = client.core.lane.submit { fetcher.pump() }
    }

    /// The offset of the next fetch of each partition, after records that were fetched but not read.
    /// Partitions whose start is not resolved yet are missing.
    public func positions() async throws(ClientError) -> [TopicPartition: Offset] {
        let fetcher = self.fetcher
        return try await client.perform { _, completion in
            fetcher.positions { completion(.success($0)) }
        }
    }

    /// Assigned partitions that could not be read for a time, with the latest error. The consumer keeps
    /// trying.
    public func outages(ofMilliseconds milliseconds: Int64) async throws(ClientError)
        -> [TopicPartition: ClientError]
    {
        let fetcher = self.fetcher
        return try await client.perform { _, completion in
            completion(.success(fetcher.outages(ofMilliseconds: milliseconds)))
        }
    }

    /// Ends a `fetch` or `poll` that waits for records, or the next one that would. Any thread.
    public func interrupt() { queue.interrupt() }

    /// Ends fetching, and the sequences of records and batches.
    public func close() {
        let fetcher = self.fetcher
        _ = fetcher.core.lane.submit {
            fetcher.core.leave(fetcher)
            fetcher.clientClosed()
        }
    }
}

/// A decompressor that is kept between two polls.
private struct KeptDecompressor: @unchecked Sendable {
    // @unchecked: a reader takes it off the list under the list's lock, so it has one user at a time.
    let decompressor = Decompressor()
}
