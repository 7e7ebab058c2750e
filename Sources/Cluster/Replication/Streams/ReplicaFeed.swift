internal import Base
public import LogStorage
public import RecordFormat
internal import SystemIO

/// What a leader pushes next on a replication stream.
public struct FeedMessage {
    /// The entries, with the batches that were in memory.
    public fileprivate(set) var writer = ByteWriter()
    /// The other batches, each with its position among those bytes.
    public fileprivate(set) var slices: [(position: Int, slice: LogSlice)] = []
    /// The size of all batches, also those that it only refers to.
    public fileprivate(set) var recordByteCount = 0
    fileprivate var sliceByteCount = 0
    fileprivate var throttledByteCount = 0

    /// The size with all batches.
    public var byteCount: Int { writer.byteCount + sliceByteCount }

    fileprivate mutating func removeAll() {
        writer.removeAll()
        slices.clearForReuse()
        (recordByteCount, sliceByteCount, throttledByteCount) = (0, 0, 0)
    }
}

/// The leader's end of a replication stream: pushes the new records of one lane's partitions to an in-sync
/// follower, and takes its progress. It decides what is sent, and sends nothing itself.
///
/// A feed handles only the ordinary case. On any other event it ends the partition's slot, and the follower's
/// next fetch finds out what has happened. `ReplicaStream` is the other end.
public final class ReplicaFeed {
    /// How soon a message should leave.
    public enum Urgency: Comparable, Sendable {
        case none
        /// It has only high watermarks, which can wait for the next records.
        case soon
        /// At the end of this turn.
        case now
    }

    private struct Slot {
        /// Nil while the slot is free.
        var leader: LeaderReplica?
        var sentEndOffset = Offset.zero
        /// Whether `queued` lists it.
        var isQueued = false
    }

    /// The follower's node ID.
    public let nodeID: Int32
    /// Is called when the urgency rises, and must bring about a call of `takeMessages`.
    public var wake: (Urgency) -> Void = { _ in }
    /// Whether the follower wants references for partitions with `PartitionAssignment.isRelayed`.
    private(set) var takesReferences = false
    private let replicas: ReplicaManager
    private let windowByteCount: Int
    private let partitionByteCount: Int
    private var slots: [Slot] = []
    /// The slots whose logs have to be read. While the window is full, the records wait there.
    private var queued = Backlog<Int>()
    private var message = FeedMessage()
    private var unconfirmedByteCount = 0
    private var urgency = Urgency.none

    /// No further partition is added to a message of this size, so the follower can work on it while the
    /// next one travels.
    private static let messageByteCount = 1 << 20
    /// Keeps a message below the largest frame that a node receives.
    private static let largestReadByteCount = 16 << 20
    /// Far more than the partitions of a lane.
    private static let slotLimit = 1 << 20

    /// - Parameters:
    ///   - windowByteCount: no more records are sent while this much is not confirmed.
    ///   - partitionByteCount: the most of one partition in a message, unless a single batch is larger.
    public init(to nodeID: Int32, of replicas: ReplicaManager, windowByteCount: Int, partitionByteCount: Int)
    {
        self.nodeID = nodeID
        self.replicas = replicas
        self.windowByteCount = windowByteCount
        self.partitionByteCount = min(partitionByteCount, Self.largestReadByteCount)
    }

    /// The stream has ended.
    public func close() {
        wake = { _ in }
        for slot in slots.indices { slots[slot].leader?.endFeed(to: nodeID) }
        message = FeedMessage()
    }

    // MARK: Commands of the follower

    /// Carries out the commands of one request.
    /// - Parameter otherLane: the lane of a partition; nil if it is this one.
    public func takeCommands(
        _ bytes: RawSpan, brokerEpoch: Int64, now: Duration, otherLane: (TopicPartition) -> Int?
    ) throws(StreamFormatError) {
        var reader = ByteReader(bytes)
        while !reader.isAtEnd {
            switch try StreamCommand(from: &reader) {
            case .join(let slot, let join):
                if slot == slots.count, slot < Self.slotLimit { slots.append(Slot()) }
                guard try leader(in: slot) == nil else { throw StreamFormatError() }
                if admit(join, to: slot, brokerEpoch: brokerEpoch, now) { continue }
                add(.ended(slot: slot, otherLane: otherLane(join.partition)), .now)
            case .progress(let slot, let offsets):
                guard let leader = try leader(in: slot) else { continue }
                if offsets.logEnd <= slots[slot].sentEndOffset {
                    leader.takeProgress(offsets, of: nodeID, now: now)
                } else {
                    leader.endFeed(to: nodeID)
                }
            case .leave(let slot): try leader(in: slot)?.endFeed(to: nodeID)
            case .confirm(let byteCount):
                guard byteCount <= unconfirmedByteCount else { throw StreamFormatError() }
                unconfirmedByteCount -= byteCount
                if !queued.isEmpty { raiseUrgency(to: .now) }
            case .ping: add(.pong, .now)
            case .relay(let isOn): takesReferences = isOn
            }
        }
    }

    /// Nil if the slot has ended, which the follower may not know yet.
    private func leader(in slot: Int) throws(StreamFormatError) -> LeaderReplica? {
        guard slot < slots.count else { throw StreamFormatError() }
        return slots[slot].leader
    }

    private func admit(_ join: StreamJoin, to slot: Int, brokerEpoch: Int64, _ now: Duration) -> Bool {
        guard let leader = try? replicas.leader(of: join.partition),
            leader.beginFeed(self, slot: slot, join, brokerEpoch: brokerEpoch, now: now)
        else { return false }
        slots[slot].leader = leader
        slots[slot].sentEndOffset = join.offsets.logEnd
        queue(slot)
        return true
    }

    // MARK: Events of the leaders

    /// A log has written records. Those in its tail are copied now, while the CPU's cache has them.
    func noteRecords(of leader: LeaderReplica, in slot: Int) {
        invariant(slots[slot].leader === leader, "\(leader.partition) does not own slot \(slot)")
        let log = leader.log
        // When the window gets tight, all partitions take turns in the queue.
        guard hasRoom, unconfirmedByteCount < windowByteCount / 2, !isRelayed(leader),
            let batches = log.latestBatches(from: slots[slot].sentEndOffset)
        else { return queue(slot) }
        addRecords(of: leader, in: slot, byteCount: batches.byteCount, upTo: log.writtenEndOffset)
        message.writer.write(batches.bytes)
    }

    func noteHighWatermark(_ offset: Offset, in slot: Int) {
        invariant(slots[slot].leader != nil, "slot \(slot) gets a high watermark after its end")
        add(.highWatermark(slot: slot, offset), .soon)
    }

    /// Has the slot's new records and offsets sent when the window allows it.
    func queue(_ slot: Int) {
        invariant(slots[slot].leader != nil, "slot \(slot) is queued after its end")
        if exchange(&slots[slot].isQueued, with: true) { return }
        queued.append(slot)
        raiseUrgency(to: .now)
    }

    func end(_ slot: Int) {
        invariant(slots[slot].leader != nil, "slot \(slot) ends twice")
        slots[slot].leader = nil
        add(.ended(slot: slot, otherLane: nil), .now)
    }

    // MARK: Messages

    /// Calls `send` with each message that may leave now.
    /// - Parameter access: records that are not in the page cache are left to Fetch.
    public func takeMessages(_ access: DiskAccess, now: Duration, send: (borrowing FeedMessage) -> Void) {
        urgency = .now
        defer { urgency = .none }
        while true {
            while hasRoom, let slot = queued.removeFirst() {
                invariant(slots[slot].isQueued, "slot \(slot) is in the queue twice")
                slots[slot].isQueued = false
                guard let leader = slots[slot].leader else { continue }
                if !read(leader, into: slot, access) { leader.endFeed(to: nodeID) }
            }
            if message.byteCount == 0 { return }
            // In-sync replicas are never throttled, but their records count, as in a fetch.
            if message.throttledByteCount > 0 {
                replicas.throttles.leader.record(message.throttledByteCount, now: now)
            }
            unconfirmedByteCount += message.byteCount
            send(message)
            message.removeAll()
        }
    }

    private var hasRoom: Bool {
        message.byteCount < min(windowByteCount - unconfirmedByteCount, Self.messageByteCount)
    }

    /// - Returns: false if the stream cannot carry the records that follow.
    private func read(_ leader: LeaderReplica, into slot: Int, _ access: DiskAccess) -> Bool {
        let (log, offset) = (leader.log, slots[slot].sentEndOffset)
        guard offset >= log.compaction.purgedEndOffset else { return false }
        if isRelayed(leader), offset < log.writtenEndOffset, relay(leader, in: slot, access) { return true }
        guard let found = read(log, from: offset, access) else { return false }
        guard let slice = found.slice else {
            addRecords(of: leader, in: slot, byteCount: 0, upTo: offset)
            return offset == log.writtenEndOffset
        }
        addRecords(of: leader, in: slot, byteCount: slice.byteCount, upTo: slice.nextOffset)
        message.slices.append((message.writer.byteCount, slice))
        message.sliceByteCount += slice.byteCount
        if slice.nextOffset < log.writtenEndOffset { queue(slot) }
        return true
    }

    private func read(_ log: PartitionLog, from offset: Offset, _ access: DiskAccess) -> LogReadResult? {
        try? log.read(from: offset, maximumByteCount: partitionByteCount, limit: .logEnd, access: access)
    }

    private func isRelayed(_ leader: LeaderReplica) -> Bool { takesReferences && leader.assignment.isRelayed }

    /// - Returns: false if the next records have to be sent directly.
    private func relay(_ leader: LeaderReplica, in slot: Int, _ access: DiskAccess) -> Bool {
        guard let relay = leader.context.relay, relay.checkAvailability() else { return false }
        let (ranges, offset) = (leader.relayed ?? RelayedRanges(), slots[slot].sentEndOffset)
        leader.relayed = ranges
        let isPassed = ranges.passOn(from: offset, of: leader, to: relay) {
            read(leader.log, from: $0, access)?.slice
        }
        switch isPassed ? ranges.step(from: offset, for: nodeID) : .sendDirectly {
        case .sendDirectly: return false
        case .wait: return true
        case .send(let reference, let endOffset):
            let header = advance(slot, of: leader, byteCount: reference.batches.count, upTo: endOffset)
            add(.reference(slot: slot, header, reference), .now)
            if endOffset < leader.log.writtenEndOffset { queue(slot) }
            return true
        }
    }

    private func addRecords(of leader: LeaderReplica, in slot: Int, byteCount: Int, upTo endOffset: Offset) {
        let header = advance(slot, of: leader, byteCount: byteCount, upTo: endOffset)
        add(.records(slot: slot, header, byteCount: byteCount), .now)
    }

    /// Counts records as sent.
    @inline(__always)
    private func advance(_ slot: Int, of leader: LeaderReplica, byteCount: Int, upTo endOffset: Offset)
        -> RecordsHeader
    {
        message.recordByteCount += byteCount
        if leader.assignment.isThrottledAsLeader { message.throttledByteCount += byteCount }
        return RecordsHeader(
            start: exchange(&slots[slot].sentEndOffset, with: endOffset),
            highWatermark: leader.log.highWatermark, logStart: leader.log.logStartOffset)
    }

    @inline(__always)
    private func add(_ entry: StreamEntry, _ urgency: Urgency) {
        entry.write(to: &message.writer)
        raiseUrgency(to: urgency)
    }

    private func raiseUrgency(to new: Urgency) {
        guard new > urgency else { return }
        urgency = new
        wake(new)
    }
}
