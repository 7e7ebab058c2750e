import Base
import DMQClient
import RecordFormat
import SystemIO

/// The producers and consumers of this machine, on a few threads.
final class Fleet: Sendable {
    private struct Members: Sendable {
        var producers: [LoadedProducer] = []
        var consumers: [LoadedConsumer] = []
        /// By their numbers among the subscriptions of all topics.
        var subscriptions: [Int: Subscription] = [:]
        var readers: [Task<Void, Never>] = []
        var clients: [Client] = []
        /// One for each thread that makes records.
        var values: [ValueSource] = []
    }

    /// Clients that connect, or leave their groups, at the same time.
    private static let concurrentCount = 64

    let tallies: [Tally]
    let settings: ClientSettings
    private let run: RunState
    private let threadLimit: Int
    private let threads: ClientThreads
    private let budget: RecordBudget
    /// The numbers of this machine's clients.
    private let producerNumbers: [Int]
    private let consumerNumbers: [Int]
    private let members = Locked(Members())

    /// - Parameter machine: this one's place among the machines of the run, and their number.
    init(_ run: RunState, _ setup: LoadSetup, machine: (place: Int, count: Int)) throws {
        (self.run, settings, threadLimit) = (run, setup.settings, setup.threadLimit)
        let workload = run.workload
        budget = RecordBudget(byteCount: setup.budgetByteCount, recordByteCount: workload.recordByteCount)
        let clientCount = (workload.producerCount + workload.consumerCount) / machine.count
        let fileLimit = try OpenFileLimit.raise()
        guard clientCount < fileLimit / 2 else {
            throw LoadError.input(
                "\(clientCount) clients need more than the \(fileLimit) open files of this process; "
                    + "raise ulimit -n, or use more machines")
        }
        producerNumbers = Array(stride(from: machine.place, to: workload.producerCount, by: machine.count))
        // The machines that have got a producer less get a consumer more.
        let first = machine.count - 1 - machine.place
        consumerNumbers = Array(stride(from: first, to: workload.consumerCount, by: machine.count))
        threads = try ClientThreads(
            count: max(1, min(threadLimit, producerNumbers.count + consumerNumbers.count)),
            clientCount: clientCount)
        tallies = (0..<threads.count).map { _ in Tally() }
    }

    var counts: Counts { tallies.reduce(Counts()) { $0 + $1.counts } }

    /// How far the groups have divided their partitions.
    var assignments: Counts {
        var counts = Counts()
        for count in members.withLock({ $0.consumers }).map(\.assignedCount) where count > 0 {
            counts[.assignedPartitions] += count
            counts[.activeMembers] += 1
        }
        return counts
    }

    func knownOffsets(withGaps: Bool) -> [KnownOffsets] {
        members.withLock { $0.subscriptions }.flatMap { number, subscription in
            subscription.knownOffsets.enumerated().map {
                KnownOffsets(
                    KnownOffsets.Key(subscription: number, partition: $0.offset), $0.element,
                    hasGaps: withGaps)
            }
        }
    }

    // MARK: Connecting

    private func makeClient(_ budget: RecordBudget? = nil) throws -> (Client, TallyObserver) {
        try members.withLock { members in
            let thread = members.clients.count % threads.count
            let observer = TallyObserver(
                tally: tallies[thread], recordByteCount: run.workload.recordByteCount,
                isTransactional: run.workload.transactionMilliseconds != nil, budget: budget)
            var configuration = settings.access
            configuration.observer = observer
            let client = try Client(configuration, on: threads, thread: thread)
            members.clients.append(client)
            return (client, observer)
        }
    }

    /// - Parameter isCompressed: whether the brokers compress the records.
    func openProducers(isCompressed: Bool) async throws {
        let values = (0..<min(producerNumbers.count, threadLimit)).map { _ in
            ValueSource(
                run.workload.payload, isCompressed: isCompressed || settings.producer.codec != .none,
                seed: SystemRandom.seed())
        }
        let producers = try producerNumbers.map { number in
            let (client, observer) = try makeClient(budget)
            return try LoadedProducer(number, client, observer, settings, run)
        }
        members.withLock { ($0.producers, $0.values) = (producers, values) }
        try await concurrently(producers, limit: Self.concurrentCount) { try await $0.prepare() }
    }

    /// - Parameter partitions: those that consumers with fixed partitions divide among themselves.
    func openConsumers(_ cluster: ClusterFacts, partitions: [TopicPartition]) throws {
        let workload = run.workload
        let memberCount = workload.consumersPerSubscription
        var subscriptions: [Int: Subscription] = [:]
        for number in consumerNumbers {
            let (client, observer) = try makeClient()
            let place = number / memberCount
            // Consumers with fixed partitions may read the same one, so each has ledgers of its own.
            let isOwn = workload.reading == .assigned && memberCount > partitions.count
            let subscription =
                (isOwn ? nil : subscriptions[place]) ?? Subscription(run, cluster)
            subscriptions[place] = subscription
            let consumer = try LoadedConsumer(
                client, settings, subscription, observer.tally, topic: run.topic(place % workload.topicCount),
                group: run.group(ofSubscription: place),
                partitions: LoadedConsumer.share(of: partitions, place: number, count: memberCount))
            members.withLock { $0.consumers.append(consumer) }
        }
        members.withLock { [subscriptions] in $0.subscriptions = subscriptions }
    }

    /// - Parameters:
    ///   - start: for consumers with fixed partitions.
    ///   - reached: gets a consumer's place and its position after each fetch.
    func startReading(
        at start: StartPosition,
        reached: @escaping @Sendable (Int, TopicPartition, Offset) -> Void = { _, _, _ in }
    ) async throws {
        let consumers = members.withLock { $0.consumers }
        try await concurrently(Array(consumers.enumerated()), limit: Self.concurrentCount) {
            place, consumer in
            try await consumer.seek(to: start)
            let reader = Task { await consumer.read { reached(place, $0, $1) } }
            self.members.withLock { $0.readers.append(reader) }
        }
    }

    /// Held consumers fetch nothing, so that a backlog stays on the brokers.
    func holdConsumers(_ holds: Bool) async {
        if run.holdsConsumers.withLock({ exchange(&$0, with: holds) }) == holds { return }
        try? await concurrently(members.withLock { $0.consumers }, limit: Self.concurrentCount) {
            await $0.followHold()
        }
    }

    // MARK: Writing

    /// Writes this machine's share, and returns when all of it is acknowledged or has failed.
    /// - Parameters:
    ///   - pace, recordLimit: of all machines.
    ///   - start: on the monotonic clock.
    func write(pace: Pace?, recordLimit: Int?, start: UInt64, _ deadline: Deadline)
        async throws -> [ProducerThread.Effort]
    {
        let (producers, values) = members.withLock { ($0.producers, $0.values) }
        let (total, threadCount) = (run.workload.producerCount, values.count)
        let shares = (0..<threadCount).map { place in
            let own = stride(from: place, to: producers.count, by: threadCount).map { producers[$0] }
            let limit = recordLimit.map { limit in
                own.count * (limit / total) + own.count { $0.number < limit % total }
            }
            // The threads of all machines take turns.
            let schedule = Schedule(
                start: start, pace: pace, first: Double(own[0].number),
                stride: Double(total) / Double(own.count))
            return ProducerThread(
                run: run, producers: own, schedule: schedule, deadline: deadline, recordLimit: limit ?? .max,
                values: values[place], budget: budget)
        }
        let (efforts, isWriting) = (Locked<[ProducerThread.Effort]>([]), Locked(true))
        try await withThrowingTaskGroup(of: Void.self) { group in
            if let milliseconds = run.workload.transactionMilliseconds {
                for producer in producers {
                    group.addTask {
                        do {
                            while isWriting.withLock({ $0 }) {
                                try await producer.transact(milliseconds: milliseconds, isWriting: isWriting)
                            }
                        } catch {
                            deadline.moment = 0
                            throw error
                        }
                    }
                }
            }
            do {
                defer { isWriting.withLock { $0 = false } }
                try await concurrently(shares, limit: shares.count) { share in
                    let effort = try await share.writeOnThread()
                    efforts.withLock { $0.append(effort) }
                }
            }
            try await group.waitForAll()
        }
        try await concurrently(producers, limit: producers.count) { await $0.flush() }
        return efforts.withLock { $0 }
    }

    // MARK: The end

    /// Stops reading, and leaves the groups.
    func closeConsumers() async {
        let (consumers, readers) = members.withLock { ($0.consumers, $0.readers) }
        for reader in readers { reader.cancel() }
        for reader in readers { await reader.value }
        try? await concurrently(consumers, limit: consumers.count) { await $0.close() }
    }

    /// Whatever still waits for a broker fails.
    func close() async {
        let (clients, readers) = members.withLock { ($0.clients, $0.readers) }
        for reader in readers { reader.cancel() }
        for client in clients { await client.close() }
        threads.stop()
    }
}

extension ProducerThread {
    /// An error ends the other threads too.
    fileprivate func writeOnThread() async throws -> Effort {
        let thread = WorkerThreads(limit: 1, name: "bench-produce")
        defer { thread.finish() }
        let result: Result<Effort, any Error> = await withCheckedContinuation { continuation in
            do {
                let isTaken = try thread.submit { continuation.resume(returning: Result { try write() }) }
                invariant(isTaken, "a thread for producers was refused")
            } catch {
                continuation.resume(returning: .failure(error))
            }
        }
        if case .failure = result { deadline.moment = 0 }
        return try result.get()
    }
}

/// Runs `body` for each element, for at most `limit` at a time, until one throws or the task is cancelled.
func concurrently<Element: Sendable>(
    _ elements: [Element], limit: Int, _ body: @escaping @Sendable (Element) async throws -> Void
) async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
        for (place, element) in elements.enumerated() {
            if place >= limit { try await group.next() }
            try Task.checkCancellation()
            group.addTask { try await body(element) }
        }
        try await group.waitForAll()
    }
}
