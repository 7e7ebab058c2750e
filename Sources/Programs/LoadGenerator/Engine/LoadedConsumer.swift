import Base
@_spi(Commands) import DMQClient
internal import KafkaProtocol
import RecordFormat

/// A consumer of the load, with its own connections.
final class LoadedConsumer: Sendable {
    private enum Reader: Sendable {
        case assigned(Consumer, [TopicPartition])
        case group(GroupConsumer)
        case queue(ShareConsumer)
    }

    private static let heldMilliseconds: Int64 = 20

    let client: Client
    private let reader: Reader
    private let subscription: Subscription
    private let tally: Tally

    /// - Parameters:
    ///   - group: of a consumer that is not `assigned`.
    ///   - partitions: of one that is.
    init(
        _ client: Client, _ settings: ClientSettings, _ subscription: Subscription, _ tally: Tally,
        topic: String,
        group: String, partitions: [TopicPartition]
    ) throws(ClientError) {
        (self.client, self.subscription, self.tally) = (client, subscription, tally)
        var fetching = settings.group.fetching
        // Retention may overtake a slow consumer.
        fetching.resetPosition = .earliest
        switch subscription.run.workload.reading {
        case .assigned: reader = .assigned(try Consumer(client, fetching), partitions)
        case .group:
            var configuration = settings.group
            (configuration.groupID, configuration.subscription) = (group, .names([topic]))
            configuration.rebalanced = { [run = subscription.run] consumer, change in
                if case .assigned = change { await Self.follow(run, consumer) }
            }
            reader = .group(try GroupConsumer(client, configuration))
        case .queue:
            var configuration = ShareConsumerConfiguration(groupID: group, topics: [topic])
            configuration.maximumRecordCount = settings.pollRecordCount
            configuration.maximumByteCount = fetching.maximumByteCount
            configuration.waitMilliseconds = fetching.waitMilliseconds
            configuration.checksChecksums = fetching.checksChecksums
            reader = .queue(try ShareConsumer(client, configuration))
        }
    }

    /// The partitions that consumer `place` of `count` reads: each partition has a reader, and each reader a
    /// partition.
    static func share(of partitions: [TopicPartition], place: Int, count: Int) -> [TopicPartition] {
        if partitions.isEmpty { return [] }
        if count > partitions.count { return [partitions[place % partitions.count]] }
        return stride(from: place, to: partitions.count, by: count).map { partitions[$0] }
    }

    /// How many partitions its group has given it.
    var assignedCount: Int { if case .group(let consumer) = reader { consumer.assignment.count } else { 0 } }

    /// Moves a consumer with fixed partitions to where it begins, and is there when it returns.
    func seek(to start: StartPosition) async throws {
        guard case .assigned(let consumer, let partitions) = reader else { return }
        consumer.assign(Dictionary(uniqueKeysWithValues: partitions.map { ($0, start) }))
        while try await consumer.positions().count < partitions.count {
            try await client.pause(milliseconds: 1)
        }
    }

    /// Stops or resumes fetching, as `RunState.holdsConsumers` says. A queue's consumer fetches only while
    /// its reader waits, so that one need only rest.
    func followHold() async {
        if case .group(let consumer) = reader { await Self.follow(subscription.run, consumer) }
    }

    /// A rebalance and the end of a backlog may call it at once, so it looks again after each change.
    private static func follow(_ run: RunState, _ consumer: GroupConsumer) async {
        var applied: Bool?
        while case let isHeld = run.holdsConsumers.withLock({ $0 }), isHeld != applied {
            let partitions = consumer.assignment
            if isHeld {
                try? await consumer.pause(partitions)
            } else {
                try? await consumer.resume(partitions)
            }
            applied = isHeld
        }
    }

    /// Reads until the task is cancelled.
    /// - Parameter reached: gets the position after each fetch.
    func read(reached: (TopicPartition, Offset) -> Void = { _, _ in }) async {
        do {
            switch reader {
            case .assigned(let consumer, _): try await read(consumer.batches, reached)
            case .group(let consumer): try await read(consumer.batches, reached)
            case .queue(let consumer): try await read(consumer)
            }
        } catch {
            if !Task.isCancelled { tally.add(1, to: .failedConsumers, because: error) }
        }
    }

    private func read(_ batches: FetchedBatches, _ reached: (TopicPartition, Offset) -> Void) async throws {
        let decompressor = Decompressor()
        for try await batch in batches {
            let offsets = CollectionOfOne(batch.position.rawValue..<batch.nextPosition.rawValue)
            try subscription.receive(
                from: batch.partition, offsets: offsets, hasGaps: batch.hasGaps(from: batch.position), tally
            ) { delivery in
                try batch.forEach(decompressor) { record, _ in
                    delivery.take(record)
                    return true
                }
            }
            reached(batch.partition, batch.nextPosition)
        }
    }

    private func read(_ consumer: ShareConsumer) async throws {
        let decompressor = Decompressor()
        while !Task.isCancelled {
            while isHeld { try await client.pause(milliseconds: Self.heldMilliseconds) }
            guard let batch = try await fetch(consumer) else { continue }
            try subscription.receive(
                from: batch.partition, offsets: batch.offsets, hasGaps: batch.hasGaps, tally
            ) { delivery in
                try batch.forEach(decompressor) { record, _, _ in
                    delivery.take(record)
                    return true
                }
            }
            consumer.accept(batch)
        }
    }

    /// Kafka can fail a fetch that meets the deletion of a segment. Its own client then goes on too.
    private func fetch(_ consumer: ShareConsumer) async throws(ClientError) -> ShareBatch? {
        do {
            return try await consumer.fetch(milliseconds: nil)
        } catch {
            guard error.code == .unknownServerError else { throw error }
            tally.add(1, to: .failedFetches)
            return nil
        }
    }

    private var isHeld: Bool { subscription.run.holdsConsumers.withLock { $0 } }

    /// Leaves its group.
    func close() async {
        switch reader {
        case .assigned(let consumer, _): consumer.close()
        case .group(let consumer): try? await consumer.close()
        case .queue(let consumer): try? await consumer.close()
        }
    }
}
