internal import Base
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Synchronization

/// The partitions of a fetch that belong to one lane, which reads them and wakes the fetch when they change.
/// The object is reused for later fetches, see `RequestMemory`.
final class FetchLaneBatch: FetchWaiter, @unchecked Sendable {
    // @unchecked: the owner's lane uses it from `read` until `report`, and the connection's lane between
    // reads; that lane may read `operation` at any time. Partitions call it on the owner's lane at any
    // time too, and then use only `watched` and the atomic `firstPart`. Only the connection's lane uses
    // `isWoken`.

    /// The values of one fetch. `begin` replaces them together, so none is left from the previous fetch.
    struct Fetch {
        var options = FetchOptions()
        /// The progress that a follower reports counts for the first read only.
        var isFirstRead = false
        /// Whether another read can follow the current one.
        var mayWait = false
        /// What the last read has found.
        var yield = FetchYield()
        /// The bytes that the current read has put off: those being loaded, and loaded ones without room.
        var postponedByteCount = 0
        /// The bytes in the current read that were loaded from the disk.
        var backfillByteCount = 0
        /// Whether a read has found records in tiered storage.
        var hasRemoteRecords = false
        var pass = FetchPass.survey
        /// The room that the current read has left.
        var room = FetchRoom(byteCount: 0)
        /// The number of items, from the first, that have room even if all earlier partitions are full.
        var assuredCount = 0
        /// The response's limit divided by its partitions; `Int.max` if this lane has all of them.
        var evenShareByteCount = Int.max
        /// Whether the current item is measured before it is read.
        var measures = false
        /// The last read has left no records and no loads, and each partition reports its next change. The
        /// answers of the others stay valid.
        var isWatching = false

        /// Whether records may have to wait for more.
        var collects: Bool { mayWait && options.minimumByteCount > 1 }
    }

    /// The approximate size of the object without its lists.
    private static let memoryByteCount = 352

    /// The lane of the connection.
    private let home: BrokerLane
    private let homeService: FetchService
    /// The lane of the partitions.
    let owner: BrokerLane
    /// The owner's.
    let coldFetches: ColdFetches
    /// The index of the owner.
    let laneIndex: Int
    /// Nil between requests. Not part of `fetch`, because both lanes read it while the owner changes that.
    private var operation: FetchOperation?
    var fetch = Fetch()
    /// Empty between fetches; keeps its memory.
    private(set) var items: [FetchItem] = []
    /// The number under which the first item waits at its partition. Partitions keep the waiters of answered
    /// fetches for a while, so numbers continue from fetch to fetch: all lower ones are finished.
    private let firstPart = Atomic(0)
    /// Without a session: the number of the first item, which items wait at their partitions, and the indexes
    /// of those that were woken since the last `FetchPass.survey`.
    private var watched: (firstPart: Int, items: [Bool], woken: [Int]) = (0, [], [])
    /// While `isWatching`: the indexes of the items that the next survey has to read.
    private var changed: [Int] = []
    /// A partition has changed, or a load has ended, since the last survey began.
    private var isWoken = false

    init(home: BrokerLane, owner: BrokerLane) {
        self.home = home
        homeService = home.service(FetchService.self)
        self.owner = owner
        coldFetches = owner.service(FetchService.self).coldFetches
        laneIndex = owner.index
    }

    // MARK: On the connection's lane

    /// Begins to serve a fetch.
    func begin(_ operation: FetchOperation, _ options: FetchOptions, isFirstRead: Bool) {
        self.operation = operation
        fetch = Fetch(options: options, isFirstRead: isFirstRead)
    }

    /// Adds a partition: before the first read, or in a session between two reads.
    /// - Parameter isAssured: see `Fetch.assuredCount`.
    func add(_ item: FetchItem, isAssured: Bool) {
        item.seat = (laneIndex, items.count)
        noteChange(at: items.count)
        items.append(item)
        if isAssured { fetch.assuredCount = items.count }
    }

    /// The session has heard of a change in the partition of an item. No read may be under way.
    func noteChange(at index: Int) { if fetch.isWatching { changed.append(index) } }

    /// Has the owner survey the partitions, unless none has changed, and tells the operation what they have.
    /// If that is less than `fetch.min.bytes`, the operation is woken when one of them has more.
    /// - Parameters:
    ///   - mayWait: whether another survey can follow.
    ///   - evenShareByteCount: see `Fetch.evenShareByteCount`.
    func survey(mayWait: Bool, evenShareByteCount: Int) {
        // The last survey covers all partitions: a session that has ended the fetch reports no changes.
        if !mayWait { fetch.isWatching = false }
        if fetch.isWatching && !isWoken && changed.isEmpty { return report() }
        isWoken = false
        (fetch.pass, fetch.mayWait, fetch.evenShareByteCount) = (.survey, mayWait, evenShareByteCount)
        read()
    }

    /// Has the owner read measured records, if the pass includes any, and tells the operation.
    func readMeasured(_ pass: FetchPass) {
        fetch.pass = pass
        if fetch.yield.measuredByteCount > 0 && items.contains(where: isInPass) { read() } else { report() }
    }

    private func isInPass(_ item: FetchItem) -> Bool {
        if case .allotted = fetch.pass { item.room != nil } else { item.answer.measuredByteCount > 0 }
    }

    @inline(__always)
    private func read() {
        if owner === home {
            if !owner.incoming.isEmpty && awaitsArrival() { return }
            readAll()
            return report()
        }
        if owner.core.lane.submit(from: home.core.lane, mayVisit: true, { [self] in readOnOwner() }) {
            return
        }
        // The owner's lane has stopped.
        for item in items { item.setAnswer(FetchAnswer(.notLeaderOrFollower)) }
        fetch.yield = FetchYield(isUrgent: true)
        report()
    }

    private func report() { operation?.finishReading(fetch.yield) }

    /// A wake-up that was under way when a fetch ended reaches the next fetch. That only costs it a read.
    private func wake() {
        isWoken = true
        operation?.wake()
    }

    /// Returns the object to the lane's memory for a later fetch. No read may be under way.
    func retire() {
        firstPart.add(items.count, ordering: .relaxed)
        operation = nil
        items.clearForReuse()
        if !changed.isEmpty { changed.clearForReuse() }
        homeService.batches[laneIndex].keep(
            self, byteCount: Self.memoryByteCount + items.reservedByteCount)
    }

    // MARK: On the owner's lane

    private func readOnOwner() {
        if !owner.incoming.isEmpty && awaitsArrival() { return }
        owner.quotas.count(for: operation?.context.caller, readAll)
        _ = home.core.lane.submit(from: owner.core.lane, mayVisit: true) { [self] in report() }
    }

    /// Puts the read off if one of the partitions is on its way to the owner's lane.
    private func awaitsArrival() -> Bool {
        guard let item = items.first(where: { owner.incoming.holds(.read, of: $0.topicPartition) }) else {
            return false
        }
        owner.incoming.hold(.read, of: item.topicPartition) { [self] in readOnOwner() }
        return true
    }

    private func readAll() {
        guard case .survey = fetch.pass else { return readMeasuredItems() }
        (fetch.postponedByteCount, fetch.backfillByteCount) = (0, 0)
        fetch.room = FetchRoom(byteCount: fetch.options.maximumByteCount)
        while let index = watched.woken.popLast() { noteChange(at: index) }
        if fetch.isWatching {
            if changed.count > 1 { changed.sort() }
            for next in changed.indices { surveyItem(at: changed[next]) }
        } else {
            fetch.yield = FetchYield()
            for index in items.indices { surveyItem(at: index) }
        }
        fetch.isFirstRead = false
        finishPass()
    }

    @inline(__always)
    private func surveyItem(at index: Int) {
        let item = items[index]
        if fetch.isWatching {
            fetch.yield.measuredByteCount -= item.answer.measuredByteCount
        } else if isUnchanged(item, index) {
            return
        }
        fetch.measures = fetch.collects || index >= fetch.assuredCount && fetch.evenShareByteCount != .max
        read(item, fetch.room)
    }

    @inline(never)
    private func readMeasuredItems() {
        (fetch.measures, fetch.isWatching) = (false, false)
        // The survey has counted loaded records as put off, and must not keep those with room from loading.
        if case .remaining(let room) = fetch.pass { fetch.room = room } else { fetch.postponedByteCount = 0 }
        for item in items where isInPass(item) {
            fetch.yield.measuredByteCount -= item.answer.measuredByteCount
            read(item, item.room.take() ?? fetch.room)
        }
        finishPass()
    }

    private func read(_ item: FetchItem, _ room: FetchRoom) {
        do throws(ReplicaError) {
            if let follower = fetch.options.replica {
                try readForFollower(item, follower, room)
            } else {
                try readForConsumer(item, room)
            }
        } catch {
            item.setAnswer(FetchAnswer(ErrorMapping.code(error)))
            item.reason = "\(error)"
            if case .log(_, .offsetOutOfRange(_, let start, _)) = error { item.answer.logStartOffset = start }
        }
        fetch.room.use(item.answer.byteCount)
        fetch.yield.add(item)
    }

    /// Waits at the partitions if the fetch may go on.
    private func finishPass() {
        // The budget, not a lack of records, keeps a backfill's response small.
        if fetch.backfillByteCount > 0 || fetch.hasRemoteRecords { fetch.yield.isUrgent = true }
        let yield = fetch.yield
        var isShort = false
        if case .survey = fetch.pass {
            isShort = fetch.mayWait && !yield.satisfies(fetch.options.minimumByteCount)
        }
        if isShort || !yield.isUrgent && yield.isCold && yield.byteCount == 0 { waitAtPartitions() }
        // A follower is not woken by the high watermark or the end of a throttle, so it reads all again.
        fetch.isWatching = isShort && yield.byteCount == 0 && !yield.isCold && fetch.options.replica == nil
        if !changed.isEmpty { changed.clearForReuse() }
    }

    /// Whether a consumer had all records of the partition at the last read, and has not been woken by it.
    @inline(__always)
    private func isUnchanged(_ item: FetchItem, _ index: Int) -> Bool {
        !fetch.isFirstRead && fetch.options.replica == nil
            && watched.firstPart == firstPart.load(ordering: .relaxed) && index < watched.items.count
            && watched.items[index] && isAtCommittedEnd(item)
    }

    // MARK: Waiting at the partitions

    private func waitAtPartitions() {
        let first = firstPart.load(ordering: .relaxed)
        if watched.firstPart != first {
            watched.firstPart = first
            watched.items.clearForReuse()
        }
        while watched.items.count < items.count { watched.items.append(false) }
        for next in 0..<(fetch.isWatching ? changed.count : items.count) {
            let index = fetch.isWatching ? changed[next] : next
            let item = items[index]
            if watched.items[index] || item.answer.isComplete { continue }
            guard let replica = try? replica(item.topicPartition, leaderEpoch: .none) else { continue }
            if let part = item.sessionPart {
                wait(part, at: replica)
            } else {
                watched.items[index] = true
                replica.wait(self, part: first + index, limit: fetch.options.isolation)
            }
        }
    }

    func wait(_ part: FetchSessionPart, at replica: any ReadableReplica) {
        part.wait(at: replica, limit: fetch.options.isolation, on: owner.core.lane, for: home.core.lane)
    }

    func isFinished(part: Int) -> Bool { part < firstPart.load(ordering: .relaxed) }

    func partitionAdvanced(part: Int) {
        // The part is not finished, so `watched` still describes its fetch.
        watched.items[part - watched.firstPart] = false
        watched.woken.append(part - watched.firstPart)
        wakeFromOwner()
    }

    /// A partition has changed, or a load has ended.
    func wakeFromOwner() {
        if home === owner { return wake() }
        _ = home.core.lane.submit(from: owner.core.lane, mayVisit: true) { [self] in wake() }
    }
}
