internal import Base
internal import LogStorage
internal import RecordFormat

/// The batches of one lane whose `CodecWork` is too long for the lane, and the batches that wait behind them.
///
/// A partition has one batch at a worker at a time. So its batches keep their order, partitions take turns,
/// and the batches of requests that have timed out are skipped.
final class CodecQueue {
    /// A batch that waits.
    struct Entry {
        /// Called when the batch is the first of its partition. Returns the work that needs a worker, if any.
        let begin: () -> CodecWork?
        /// Called on the lane, with the result of that work.
        let done: (PreparedBatch?) -> Void
    }

    private struct Spare: @unchecked Sendable {
        // @unchecked: a worker takes the decompressor out of the list while it uses it.
        let decompressor = Decompressor()
    }

    /// For each of the two kinds of work. Lanes beyond this number share threads, so that most of
    /// `BlockingWork` is left to the disks.
    private static let threadsPerNode = 12

    private unowned let broker: BrokerLane
    /// Bounded by the produce requests in flight.
    private var entries: [TopicPartition: Backlog<Entry>] = [:] { didSet { isEmpty = entries.isEmpty } }
    /// Stored, so that an append need not load the table.
    private var isEmpty = true
    /// At most one for each thread that has worked for this lane at the same time.
    private let spares = Locked<[Spare]>([])

    init(_ broker: BrokerLane) { self.broker = broker }

    @inline(__always)
    func holds(_ partition: TopicPartition) -> Bool { !isEmpty && entries[partition] != nil }

    func add(_ entry: Entry, for partition: TopicPartition) {
        let isFirst = !holds(partition)
        entries[partition, default: Backlog()].append(entry)
        if isFirst { advance(partition) }
    }

    func close() { entries = [:] }

    private func advance(_ partition: TopicPartition) {
        while let entry = entries[partition]?.first {
            if let work = entry.begin() { return submit(work, of: entry, partition) }
            finish(entry, of: partition, nil)
        }
        entries[partition] = nil
    }

    private func submit(_ work: CodecWork, of entry: Entry, _ partition: TopicPartition) {
        let thread = broker.index % Self.threadsPerNode
        let resource: BlockingResource =
            work.recompresses ? .recompression(thread: thread) : .decompression(thread: thread)
        broker.awaitWorker(resource) { [spares] () -> PreparedBatch in
            let spare = spares.withLock { $0.popLast() } ?? Spare()
            defer { spares.withLock { $0.append(spare) } }
            // The compressor is not kept: its tables take hundreds of MiB at the highest levels of zstd.
            return work.run(spare.decompressor, Compressor())
        } _: { [self] prepared in
            finish(entry, of: partition, prepared)
            advance(partition)
        }
    }

    /// The entry stays listed during `done`, because a response can bring the connection's next request.
    private func finish(_ entry: Entry, of partition: TopicPartition, _ prepared: PreparedBatch?) {
        entry.done(prepared)
        _ = entries[partition]?.removeFirst()
    }
}
