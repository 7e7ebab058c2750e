import Base
@_spi(Commands) import DMQClient
import RecordFormat
import SystemIO

/// A producer of the load, with its own connections.
final class LoadedProducer: @unchecked Sendable {
    // @unchecked: `sequences` is used by one `ProducerThread` at a time.

    /// How soon an open transaction notices the end of the writing.
    private static let lookMilliseconds: Int64 = 10

    /// Among the producers of all machines.
    let number: Int
    let client: Client
    let observer: TallyObserver
    private let producer: Producer
    private let topic: String
    private let runID: UInt64
    private let stampSize: Stamp.Size
    /// The next sequence number for each partition.
    private var sequences: [UInt64] = []
    /// The records in the open transaction; nil between two transactions.
    private let transaction = Locked<Int?>(nil)

    init(
        _ number: Int, _ client: Client, _ observer: TallyObserver, _ settings: ClientSettings,
        _ run: RunState
    )
        throws(ClientError)
    {
        (self.number, self.client, self.observer) = (number, client, observer)
        (topic, runID, stampSize) = (
            run.topic(number % run.workload.topicCount), run.id, run.workload.stampSize
        )
        var configuration = settings.producer
        if observer.isTransactional {
            let name = configuration.transactionalID ?? run.prefix
            configuration.transactionalID = run.workload.producerCount == 1 ? name : "\(name)-\(number)"
        }
        producer = try Producer(client, configuration)
    }

    func prepare() async throws {
        try await producer.prepare(topic: topic)
        // The first transaction finds the coordinator, which may take seconds.
        if observer.isTransactional { try await producer.withTransaction { _ in } }
    }

    /// - Parameter due: on the run's clock.
    /// - Returns: false if the buffer is full, or a transaction is ending.
    func put(
        key: RawSpan?, value: IOBuffer, due: UInt64, timestamp: Timestamp, completion: DeliveryCompletion?
    )
        throws -> Bool
    {
        guard observer.isTransactional else { return try enqueue(key, value, due, timestamp, completion) }
        return try transaction.withLock { count in
            guard let before = count, try enqueue(key, value, due, timestamp, completion) else {
                return false
            }
            count = before + 1
            return true
        }
    }

    private func enqueue(
        _ key: RawSpan?, _ value: IOBuffer, _ due: UInt64, _ timestamp: Timestamp,
        _ completion: DeliveryCompletion?
    ) throws -> Bool {
        let result = try producer.tryEnqueue(
            topic: topic, key: key, value: value, timestamp: timestamp, completion: completion
        ) { partition in
            let sequence = stampSize == .full ? takeSequence(Int(partition)) : 0
            Stamp(due: due, producer: UInt32(number), sequence: sequence).write(
                to: value, stampSize, runID: runID)
        }
        if result == .topicUnknown { throw LoadError.cluster("topic \(topic) is gone") }
        return result == .queued
    }

    private func takeSequence(_ partition: Int) -> UInt64 {
        while sequences.count <= partition { sequences.append(0) }
        defer { sequences[partition] += 1 }
        return sequences[partition]
    }

    /// Runs one transaction, which takes records for some time or until the writing ends.
    func transact(milliseconds: Int64, isWriting: Locked<Bool>) async throws {
        var count = 0
        do {
            try await producer.withTransaction { _ in
                transaction.withLock { $0 = 0 }
                defer { count = transaction.withLock { $0.take() } ?? 0 }
                let clock = SystemClock()
                let end = clock.monotonicNanoseconds().adding(milliseconds: milliseconds)
                while isWriting.withLock({ $0 }),
                    case let left = end.subtractingSaturated(clock.monotonicNanoseconds()), left > 0
                {
                    try await client.pause(
                        milliseconds: min(left.millisecondsRoundedUp, Self.lookMilliseconds))
                }
            }
            if count > 0 { observer.recordsEnded(count, error: nil) }
        } catch {
            if count == 0 { throw error }
            observer.recordsEnded(count, error: error)
        }
    }

    /// Waits until all records are acknowledged or have failed. The observer counts both.
    func flush() async { try? await producer.flush() }
}
