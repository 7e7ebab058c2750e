internal import Base
public import KafkaProtocol
internal import Queues
public import RecordFormat

/// The share coordinator's state machine for one partition of `__share_group_state` (KIP-932). It stores what
/// the leaders of partitions tell it, and accepts writes only from the leader that has read the state last.
public final class ShareStateMachine: CoordinatorMachine {
    /// The requests that the share coordinator handles.
    public typealias Request = ShareStateRequest
    /// The records that it writes.
    public typealias Record = ShareStateRecord

    /// The task that it hands to the broker.
    public enum Order: Sendable {
        /// Run a round of `writeSnapshots`, then delete the records before it.
        case shortenLog
    }

    private struct Entry {
        var snapshotEpoch: Int32 = 0
        var stateEpoch: Int32 = 0
        var leaderEpoch = LeaderEpoch.none
        var state = StoredState()
    }

    /// Each round has the replicas store a new log start offset.
    private static let roundIntervalMilliseconds: Int64 = 1000

    private let updatesPerSnapshot: Int
    /// The maximum number of share partitions (`dmq.coordinator.max.entries`).
    private let entryLimit: Int
    private let environment: any GroupEnvironment
    private var entries: [SharePartitionKey: Entry] = [:]
    /// What the log has gained since the last round of snapshots.
    private var growth = (records: 0, batches: 0)
    public private(set) var workCount = 0
    private var nextRoundTime = Int64.min
    /// What the current round has yet to write, each from an offset on; nil between rounds.
    private var round: [(key: SharePartitionKey, offset: Int64)]?

    /// The number of share partitions.
    public var count: Int { entries.count }

    public init(updatesPerSnapshot: Int, entryLimit: Int = .max, environment: any GroupEnvironment) {
        self.entryLimit = entryLimit
        self.updatesPerSnapshot = updatesPerSnapshot
        self.environment = environment
    }

    // MARK: Records

    public func replay(
        key: RawSpan, value: RawSpan?, by producer: CoordinatorProducer?, at timestamp: Timestamp
    ) throws(ProtocolError) {
        if let record = try ShareStateRecord(key: key, value: value) { apply(record) }
    }

    public func appended(_ records: [ShareStateRecord], _ now: CoordinatorMoment) {
        for record in records { apply(record) }
    }

    private func apply(_ record: ShareStateRecord) {
        var batchCount = 0
        switch record {
        case .snapshot(let key, nil): entries[key] = nil
        case .snapshot(let key, let value?):
            var entry = entries.removeValue(forKey: key) ?? Entry()
            if !PartialSnapshotField.isPresent(in: value.unknownTaggedFields) { entry = Entry() }
            (entry.snapshotEpoch, entry.stateEpoch) = (value.snapshotEpoch, value.stateEpoch)
            entry.leaderEpoch = value.leaderEpoch
            entry.state.merge(StoredState(value.startOffset, value.stateBatches, value.unknownTaggedFields))
            entries[key] = entry
        case .update(let key, let value):
            var entry = entries.removeValue(forKey: key) ?? Entry()
            entry.leaderEpoch = max(entry.leaderEpoch, value.leaderEpoch)
            entry.state.merge(StoredState(value.startOffset, value.stateBatches, value.unknownTaggedFields))
            entries[key] = entry
            batchCount = value.stateBatches.count
        }
        if round == nil { growth = (growth.records + 1, growth.batches + max(1, batchCount)) }
    }

    /// A deposed coordinator must neither confirm nor fence a leader. The record deletes a state that cannot
    /// exist.
    public func proofOfLeadership(for response: ShareStateResponse, to request: Request) -> ShareStateRecord?
    {
        guard case .partition(_, let operation) = request else { return nil }
        if case .summarize = operation { return nil }
        return .snapshot(SharePartitionKey(group: "", PartitionID(.none, -1)), nil)
    }

    // The machine has no transactions and no timers, and changes only with records that were appended.
    public func replayMarker(by producer: CoordinatorProducer, isCommit: Bool) {}
    public func loaded(_ now: CoordinatorMoment, _ effects: inout Effects) {}
    public func refused(_ records: [ShareStateRecord], _ now: CoordinatorMoment, _ effects: inout Effects) {}
    public var nextDeadline: Int64? { nil }
    public func expire(_ now: CoordinatorMoment, _ effects: inout Effects) -> Bool { false }

    // MARK: Requests

    public func isCostly(_ request: ShareStateRequest) -> Bool {
        if case .forgetTopics = request { true } else { false }
    }

    public func handle(
        _ request: ShareStateRequest, _ token: ReplyToken, random: UniqueID, _ now: CoordinatorMoment,
        _ effects: inout Effects
    ) {
        effects.isAtomic = false
        var response = ShareStateResponse()
        switch request {
        case .partition(let key, let operation):
            response = perform(operation, key, now, &effects.records)
            // A request that changes nothing still adds its proof of leadership to the log.
            if isRoundDue(now) { effects.orders.append(.shortenLog) }
        case .forgetTopics(let topics):
            workCount += entries.count
            effects.records = entries.keys.filter { topics.contains($0.partition.topic) }.map {
                .snapshot($0, nil)
            }
        case .writeSnapshots(let isFirst):
            if isFirst { round = entries.keys.map { ($0, 0) } }
            effects.records = nextSnapshots(now)
            response.hasMore = !effects.records.isEmpty
            if !response.hasMore { (round, growth) = (nil, (0, 0)) }
        }
        effects.answer(token, response)
    }

    private func perform(
        _ operation: ShareStateOperation, _ key: SharePartitionKey, _ now: CoordinatorMoment,
        _ records: inout [ShareStateRecord]
    ) -> ShareStateResponse {
        let known = entries[key]
        var entry = known ?? Entry()
        var page: [ShareUpdateValue.StateBatch] = []
        switch operation {
        case .initialize(let stateEpoch, let startOffset):
            if known == nil, let code = problem(creating: key) { return ShareStateResponse(code) }
            if stateEpoch < entry.stateEpoch { return ShareStateResponse(.fencedStateEpoch) }
            // A repeated request must not undo what members have done since the first one.
            if stateEpoch == known?.stateEpoch && entry.state.startOffset >= 0 { break }
            entry = Entry(
                snapshotEpoch: entry.snapshotEpoch, stateEpoch: stateEpoch,
                state: StoredState(startOffset: startOffset.rawValue))
            records.append(.snapshot(key, snapshot(of: entry, now)))
        case .read(let leaderEpoch, let offset):
            if known == nil, let code = problem(creating: key) { return ShareStateResponse(code) }
            if leaderEpoch < entry.leaderEpoch { return ShareStateResponse(.fencedLeaderEpoch) }
            entry.leaderEpoch = leaderEpoch
            if known == nil {
                records.append(.snapshot(key, snapshot(of: entry, now)))
            } else if leaderEpoch != known?.leaderEpoch {
                records.append(.update(key, update(of: entry, [])))
            }
            page = entry.state.batches(
                from: offset?.rawValue ?? 0, limit: offset == nil ? .max : StoredState.pageLimit)
        case .write(let stateEpoch, let leaderEpoch, let change):
            if leaderEpoch < entry.leaderEpoch { return ShareStateResponse(.fencedLeaderEpoch) }
            guard stateEpoch == known?.stateEpoch, leaderEpoch == entry.leaderEpoch else {
                return ShareStateResponse(.fencedStateEpoch)
            }
            if entry.state.isUnchanged(by: change) { break }
            entry.state = change
            var rest: ArraySlice<ShareUpdateValue.StateBatch> = ArraySlice(change.batches())
            repeat {
                records.append(.update(key, update(of: entry, Array(rest.prefix(StoredState.pageLimit)))))
                rest = rest.dropFirst(StoredState.pageLimit)
            } while !rest.isEmpty
        case .delete: if known != nil { records.append(.snapshot(key, nil)) }
        case .summarize: break
        }
        var response = ShareStateResponse()
        (response.stateEpoch, response.leaderEpoch) = (entry.stateEpoch, entry.leaderEpoch)
        response.state = StoredState(Offset(entry.state.startOffset), page, entry.state.fields)
        return response
    }

    private func problem(creating key: SharePartitionKey) -> ErrorCode? {
        let count = environment.topic(id: key.partition.topic)?.partitionCount ?? 0
        guard (0..<count).contains(key.partition.index) else { return .unknownTopicOrPartition }
        return entries.count < entryLimit ? nil : .policyViolation
    }

    private func update(of entry: Entry, _ batches: [ShareUpdateValue.StateBatch]) -> ShareUpdateValue {
        var value = ShareUpdateValue(
            snapshotEpoch: entry.snapshotEpoch, leaderEpoch: entry.leaderEpoch,
            startOffset: Offset(entry.state.startOffset), stateBatches: batches)
        value.unknownTaggedFields = entry.state.fields
        return value
    }

    // MARK: Snapshots

    /// A state that exceeds one page continues in updates.
    private func snapshot(of entry: Entry, _ now: CoordinatorMoment) -> ShareSnapshotValue {
        var value = ShareSnapshotValue(
            snapshotEpoch: entry.snapshotEpoch &+ 1, stateEpoch: entry.stateEpoch,
            leaderEpoch: entry.leaderEpoch,
            startOffset: Offset(entry.state.startOffset), createTimestamp: now.wallClockMilliseconds,
            writeTimestamp: now.wallClockMilliseconds,
            stateBatches: entry.state.batches(limit: StoredState.pageLimit))
        let isPartial = entry.state.records.runCount > StoredState.pageLimit
        value.unknownTaggedFields = entry.state.fields + (isPartial ? [PartialSnapshotField.make()] : [])
        return value
    }

    /// A round never writes more than the updates before it, so the cost stays in proportion for any state.
    private func isRoundDue(_ now: CoordinatorMoment) -> Bool {
        guard now.monotonicMilliseconds >= nextRoundTime,
            growth.records > updatesPerSnapshot.multipliedSaturated(by: entries.count)
        else { return false }
        nextRoundTime = now.deadline(after: Self.roundIntervalMilliseconds)
        return round != nil || growth.batches >= entries.values.reduce(0) { $0 + $1.state.records.runCount }
    }

    /// About one page, so that other requests do not wait long.
    private func nextSnapshots(_ now: CoordinatorMoment) -> [ShareStateRecord] {
        var records: [ShareStateRecord] = []
        var batchCount = 0
        while batchCount + records.count < StoredState.pageLimit, let (key, offset) = round?.popLast() {
            guard let entry = entries[key] else { continue }
            guard environment.topic(id: key.partition.topic) != nil else {
                records.append(.snapshot(key, nil))
                continue
            }
            let page: [ShareUpdateValue.StateBatch] = entry.state.batches(
                from: offset, limit: StoredState.pageLimit)
            records.append(
                offset == 0 ? .snapshot(key, snapshot(of: entry, now)) : .update(key, update(of: entry, page))
            )
            batchCount += page.count
            if page.count == StoredState.pageLimit, let last = page.last {
                round?.append((key, last.lastOffset.rawValue + 1))
            }
        }
        return records
    }
}
