internal import Base
internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// The records that a follower awaits from a `RecordRelay` for one slot of a stream. They arrive in any
/// order, and are appended in the order of their references. Other slots do not wait for them.
final class AwaitedRecords {
    private final class Entry {
        var header: RecordsHeader
        var batches: BufferSlice?

        init(_ header: RecordsHeader) { self.header = header }
    }

    /// Nil once the replica has left the slot.
    private var replica: FollowerReplica?
    private var entries = Backlog<Entry>()

    init(for replica: FollowerReplica) { self.replica = replica }

    /// - Returns: the completion for the relay.
    func add(_ header: RecordsHeader) -> (BufferSlice?, _ now: Duration) -> Void {
        let entry = Entry(header)
        entries.append(entry)
        return { [self] batches, now in
            guard let replica else { return }
            invariant(replica.stream != nil, "\(replica.partition) awaits records without a stream")
            guard let batches else { return replica.leaveStream() }
            entry.batches = batches
            appendArrived(now)
        }
    }

    /// Lets new offsets of the leader take effect with the last awaited records.
    /// - Returns: false if none are awaited.
    func takeOffsets(of header: RecordsHeader) -> Bool {
        guard let last = entries.last else { return false }
        (last.header.highWatermark, last.header.logStart) = (header.highWatermark, header.logStart)
        return true
    }

    func abandon() {
        replica = nil
        entries.removeAll()
    }

    private func appendArrived(_ now: Duration) {
        while let replica, let entry = entries.first, let batches = entry.batches.take() {
            _ = entries.removeFirst()
            // A later high watermark may have overtaken the records.
            let known = replica.leaderOffsets?.highWatermark ?? .zero
            entry.header.highWatermark = max(entry.header.highWatermark, known)
            replica.appendPushed(batches, entry.header, isRelayed: true, now)
        }
    }
}
