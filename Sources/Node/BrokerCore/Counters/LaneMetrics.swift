package import Balancing
package import Base
package import KafkaProtocol
package import RecordFormat

/// What one lane counts for `NodeMetrics`. Plain numbers in memory that only new topics and racks enlarge:
/// counting neither allocates nor locks nor looks anything up. Touched by the lane only.
package final class LaneMetrics {
    /// When the lane was made, in milliseconds since the Unix epoch.
    package let startTime: Int64
    /// The same on the lanes' clock.
    package let startMoment: UInt64
    private let topics: TopicNumbers
    private var clock: TurnClock
    /// Of topics that have partitions on the lane.
    private var numbers: [TopicID: Int] = [:]
    package private(set) var counts = Counts()
    package var rackTraffic = RackTrafficTable()
    /// `BrokerLane` replaces it with one that has the lane's share of the node's entries.
    package var clients = LaneClients(laneCount: 1)
    private var trafficOfDeletedTopics = TopicTraffic()
    /// When the last request had its response.
    private(set) var lastEnd: UInt64 = 0
    /// For the throttle of the balancer's copies. Finer than `Counts.requests`.
    package var produceLatencies = ProduceLatencies()

    /// What is counted.
    package struct Counts: Sendable {
        /// By `TopicNumbers`.
        package var traffic = [TopicTraffic](repeating: TopicTraffic(), count: 1)
        /// From the arrival of requests to their responses; by API key.
        package var requests = HistogramTable(rowCount: apiCount, bounds: HistogramTable.durations)
        /// From their arrival until they are taken up; by API key.
        package var queueing = HistogramTable(rowCount: apiCount, bounds: HistogramTable.durations)
        /// By `WaitStage`.
        package var waits = HistogramTable(
            rowCount: WaitStage.allCases.count, bounds: HistogramTable.durations)
        /// Bytes of batches as producers have sent them; by codec.
        package var batches = HistogramTable(rowCount: CompressionCodec.allCases.count, bounds: batchBounds)
        package var errors: [RequestError: Int] = [:]
        /// The requests whose clients were told to pause, and the sum of those times.
        package var throttles: [QuotaKind: (count: Int, milliseconds: Int64)] = [:]
        package var rebalanceCount = 0
        /// Bytes of records that followers have fetched here, and that this broker has fetched as a follower.
        package var replicatedByteCount = (sent: 0, received: 0)
        /// Loads that have read from the disk, their bytes, and reads for which the lane had to wait.
        package var coldReads = (count: 0, byteCount: 0, blockingCount: 0)
        /// Bytes of records that were dropped from the page cache because no reader needed them.
        package var droppedByteCount = 0

        package init() {}

        /// The same in memory of its own, for another thread: the lane goes on without copying anything.
        package func separated() -> Counts {
            var copy = self
            copy.traffic = traffic.map { $0 }
            copy.requests = requests.separated()
            copy.queueing = queueing.separated()
            copy.waits = waits.separated()
            copy.batches = batches.separated()
            return copy
        }

        package mutating func merge(_ other: Counts) {
            while traffic.count < other.traffic.count { traffic.append(TopicTraffic()) }
            for (number, one) in other.traffic.enumerated() { traffic[number].merge(one) }
            requests.merge(other.requests)
            queueing.merge(other.queueing)
            waits.merge(other.waits)
            batches.merge(other.batches)
            errors.merge(other.errors, uniquingKeysWith: +)
            throttles.merge(other.throttles) { ($0.count + $1.count, $0.milliseconds &+ $1.milliseconds) }
            rebalanceCount += other.rebalanceCount
            replicatedByteCount.sent &+= other.replicatedByteCount.sent
            replicatedByteCount.received &+= other.replicatedByteCount.received
            coldReads.count &+= other.coldReads.count
            coldReads.byteCount &+= other.coldReads.byteCount
            coldReads.blockingCount &+= other.coldReads.blockingCount
            droppedByteCount &+= other.droppedByteCount
        }

        /// Keys of APIs fit into a byte.
        static let apiCount = Int(UInt8.max) + 1
        private static let batchBounds = [
            1 << 10, 4 << 10, 16 << 10, 64 << 10, 256 << 10, 1 << 20, 4 << 20,
        ]
    }

    init(_ topics: TopicNumbers, timeSource: any TimeSource) {
        self.topics = topics
        clock = TurnClock(timeSource)
        startTime = timeSource.wallClockMilliseconds()
        startMoment = timeSource.monotonicNanoseconds()
    }

    // MARK: Topics

    /// The number under which the traffic of a topic is counted.
    func number(of id: TopicID, _ name: String) -> Int {
        if let known = numbers[id] { return known }
        let number = topics.acquireNumber(id, name)
        numbers[id] = number
        while counts.traffic.count <= number { counts.traffic.append(TopicTraffic()) }
        return number
    }

    /// The topic was deleted.
    func forget(_ id: TopicID) {
        guard let number = numbers.removeValue(forKey: id) else { return }
        if number != TopicNumbers.others {
            trafficOfDeletedTopics.merge(counts.traffic[number])
            counts.traffic[number] = TopicTraffic()
            rackTraffic.forget(topic: number)
        }
        topics.giveBack(id)
    }

    /// Of all topics since the start; it never decreases.
    package var totalTraffic: TopicTraffic {
        counts.traffic.reduce(into: trafficOfDeletedTopics) { $0.merge($1) }
    }

    /// A batch of a producer was appended.
    package func noteAppend(topic: Int, recordCount: Int, byteCount: Int, _ codec: CompressionCodec) {
        counts.traffic[topic].recordsIn &+= recordCount
        counts.traffic[topic].bytesIn &+= byteCount
        counts.batches.record(byteCount, row: Int(codec.rawValue))
    }

    /// Records go to a consumer.
    /// - Parameter topic: a number that any lane was given.
    package func noteFetch(topic: Int, recordCount: Int, byteCount: Int, to rack: RackNumber) {
        rackTraffic.add(byteCount, .consumed, rack, topic: topic)
        while counts.traffic.count <= topic { counts.traffic.append(TopicTraffic()) }
        counts.traffic[topic].recordsOut &+= recordCount
        counts.traffic[topic].bytesOut &+= byteCount
    }

    func noteReplicated(sentByteCount: Int = 0, receivedByteCount: Int = 0) {
        counts.replicatedByteCount.sent &+= sentByteCount
        counts.replicatedByteCount.received &+= receivedByteCount
    }

    func noteDrop(byteCount: Int) { counts.droppedByteCount &+= byteCount }

    /// A load of `ColdReads` has ended.
    func noteColdRead(byteCount: Int) {
        if byteCount > 0 { counts.coldReads.count &+= 1 }
        counts.coldReads.byteCount &+= byteCount
    }

    package func noteBlockingRead() { counts.coldReads.blockingCount &+= 1 }

    package func noteRebalance() { counts.rebalanceCount += 1 }

    // MARK: Requests

    /// A request is taken up.
    /// - Parameter arrival: when the lane's turn began.
    func noteStart(_ api: APIKey, arrival: UInt64, byteCount: Int, _ client: ClientNumber) {
        // Produce is counted in one step with its batches.
        if api != .produce { clients.noteRequest(api, byteCount: byteCount, client) }
        let start = clock.start(turn: arrival)
        counts.queueing.record(Int(start - arrival), row: Int(UInt8(truncatingIfNeeded: api.rawValue)))
    }

    /// A request has its response.
    /// - Parameters:
    ///   - arrival: as for `noteStart`.
    ///   - turn: when the present turn began.
    func noteResponse(_ api: UInt8, arrival: UInt64, turn: UInt64, byteCount: Int, _ client: ClientNumber) {
        clients.add(byteCount, .sentBytes, client)
        lastEnd = clock.end(arrival: arrival, turn: turn)
        counts.requests.record(Int(lastEnd - min(arrival, lastEnd)), row: Int(api))
    }

    /// The last response was that of a produce request.
    func noteProduced(arrival: UInt64) {
        produceLatencies.record(nanoseconds: lastEnd - min(arrival, lastEnd))
    }

    /// A request has waited for something from `start` to `end`, which may be times of different lanes.
    func noteWait(_ stage: WaitStage, from start: UInt64, to end: UInt64) {
        counts.waits.record(Int(end - min(start, end)), row: stage.rawValue)
    }

    func noteThrottle(_ pause: QuotaPause) {
        let before = counts.throttles[pause.kind] ?? (0, 0)
        counts.throttles[pause.kind] = (before.count + 1, before.milliseconds &+ pause.milliseconds)
    }

    /// Counts the errors in a response.
    package func noteErrors(_ api: UInt8, _ codes: [ErrorCode]) {
        for code in codes where code != .none {
            counts.errors[RequestError(api: api, code: code), default: 0] += 1
        }
    }
}

/// Records and bytes of one topic, as producers send and consumers get them.
package struct TopicTraffic: Sendable {
    package var recordsIn = 0
    package var bytesIn = 0
    package var recordsOut = 0
    package var bytesOut = 0

    package init() {}

    mutating func merge(_ other: TopicTraffic) {
        recordsIn &+= other.recordsIn
        bytesIn &+= other.bytesIn
        recordsOut &+= other.recordsOut
        bytesOut &+= other.bytesOut
    }
}

/// What requests wait for, besides their lane.
package enum WaitStage: Int, CaseIterable {
    /// Produce, for the log of this broker.
    case disk
    /// Produce, for the followers, once this broker has stored the records.
    case replication
    /// Fetch, for records.
    case records
    /// Fetch, for records that are not in the page cache.
    case load

    package var api: APIKey { self == .records || self == .load ? .fetch : .produce }
}

/// How errors are counted: there are no more combinations than APIs and codes.
package struct RequestError: Hashable, Sendable {
    package let api: UInt8
    package let code: ErrorCode
}
