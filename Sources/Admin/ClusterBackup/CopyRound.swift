import Base
internal import ClusterTools
import DMQClient
import RecordFormat
import SystemIO

/// Fetches the records of some partitions at the same time, until each copy has its outcome.
struct CopyRound {
    let client: Client
    let folder: BackupFolder
    let timeoutMilliseconds: Int64

    private static let waitMilliseconds: Int64 = 200
    /// After this time or size the files are synced. An interrupted backup copies at most this much again.
    private static let checkpointNanoseconds: UInt64 = 5_000_000_000
    private static let checkpointByteCount: Int64 = 1 << 30

    /// - Parameter isStopRequested: ends the round early, after what it has is synced.
    /// - Returns: the partitions that could not be read.
    func run(
        _ copies: [PartitionCopy], _ content: inout BackupContent, _ progress: inout CopyProgress,
        isStopRequested: () -> Bool
    ) async throws -> Unavailable {
        var configuration = ConsumerConfiguration()
        // Each batch is checked before it is written.
        configuration.checksChecksums = false
        let consumer = try Consumer(client, configuration)
        defer { consumer.close() }
        var open: [TopicPartition: PartitionCopy] = [:]
        for copy in copies where copy.outcome == nil { open[copy.partition] = copy }
        consumer.assign(open.mapValues { .offset($0.position) })
        var unavailable = Unavailable()
        let clock = CommandHost.current.clock
        var lastCheckpoint = (time: clock.monotonicNanoseconds(), byteCount: progress.byteCount)
        while !open.isEmpty && !isStopRequested() {
            if let records = try await fetch(consumer, open, &unavailable), let copy = open[records.partition]
            {
                let remaining = copy.remainingCount
                let byteCount = try copy.append(records, now: clock.monotonicNanoseconds())
                progress.add(records: max(remaining - copy.remainingCount, 0), bytes: byteCount)
            }
            let ended = Set(open.values.lazy.filter { $0.outcome != nil }.map(\.partition))
            for partition in ended { open[partition] = nil }
            try await consumer.remove(ended)
            let now = clock.monotonicNanoseconds()
            if now - lastCheckpoint.time >= Self.checkpointNanoseconds
                || progress.byteCount - lastCheckpoint.byteCount >= Self.checkpointByteCount
            {
                lastCheckpoint = (now, progress.byteCount)
                try checkpoint(copies, &content)
            }
        }
        try checkpoint(copies, &content)
        return unavailable
    }

    /// The next records; nil after a pause without any. Ends the copies that will get none.
    private func fetch(
        _ consumer: Consumer, _ open: [TopicPartition: PartitionCopy], _ unavailable: inout Unavailable
    ) async throws -> FetchedRecords? {
        do throws(ClientError) {
            if let records = try await consumer.fetch(milliseconds: Self.waitMilliseconds) { return records }
        } catch {
            guard case .positionOutOfRange(let partition, _) = error else { throw error }
            open[partition]?.outcome = .moved
            return nil
        }
        // The log ends before the offset that its leader had named.
        for (partition, lag) in try await consumer.lag() where lag == 0 { open[partition]?.outcome = .moved }
        for (partition, error) in try await consumer.outages(ofMilliseconds: timeoutMilliseconds) {
            guard let copy = open[partition] else { continue }
            copy.outcome = .unavailable
            unavailable.add(partition, error)
        }
        return nil
    }

    /// Makes the copied records durable, then the content that refers to them.
    private func checkpoint(_ copies: [PartitionCopy], _ content: inout BackupContent) throws {
        let before = content.topics
        for copy in copies { try copy.checkpoint(&content) }
        if content.topics != before { try folder.write(content) }
    }
}
