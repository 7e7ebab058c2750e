internal import Balancing
internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat

/// What the brokers have reported to this controller, and the moves that they carry out by themselves. Times
/// are milliseconds of the lane's clock.
struct LoadReports: Sendable {
    /// The latest report of a broker, without its replicas.
    struct Report: Sendable {
        let epoch: Int64
        /// The controller has all replicas of the broker.
        var isComplete = false
        var milliseconds: Int64 = 0
        var laneCount = 1
        var directories: [ReportLoadRequest.Directory] = []
        var copyBytesPerSecond: Int64 = 0
    }

    /// A move between two lanes or log directories, from its order until a report shows its end.
    struct InsideMove: Sendable {
        let move: Move
        let topicID: TopicID
        let broker: Int32
        /// Where the replica goes; the other number is negative.
        let target: ReplicaPlace
        var isDelivered = false
        /// It counts as failed from then on.
        var deadline: Int64
    }

    /// Space that moves have freed. It does not show until the broker has deleted the files.
    struct FreedSpace: Sendable {
        var byteCount: Int64 = 0
        var endMilliseconds: Int64 = 0
    }

    private(set) var brokers: [Int32: Report] = [:]
    private(set) var table = LoadTable()
    private(set) var insideMoves: [TopicPartition: InsideMove] = [:]
    /// By broker and directory.
    private(set) var freed: [Int32: [Int16: FreedSpace]] = [:]

    /// A broker that has not reported for this time has stopped doing so.
    private static let staleMilliseconds = 3 * LoadReporter.idleMilliseconds
    /// For a broker to begin a move that it was told of.
    private static let orderMilliseconds: Int64 = 30_000
    /// Files are deleted after a minute by default, and an idle broker reports within another.
    private static let deletionMilliseconds: Int64 = 130_000

    /// Whether the table has the current load of all replicas of a broker.
    /// - Parameter nodeID: of this node, which does not report while it is idle and alone.
    func isCurrent(_ broker: BrokerImage, nodeID: Int32, now: Int64) -> Bool {
        guard let report = brokers[broker.id], report.isComplete, report.epoch == broker.epoch else {
            return false
        }
        return broker.id == nodeID || now - report.milliseconds < Self.staleMilliseconds
    }

    /// Takes a report of a broker that is registered with the request's epoch.
    mutating func note(_ request: ReportLoadRequest, _ image: MetadataImage, window: Int64, now: Int64) {
        let id = request.brokerID
        var report =
            brokers[id].flatMap { $0.epoch == request.brokerEpoch ? $0 : nil }
            ?? Report(epoch: request.brokerEpoch)
        report.isComplete = report.isComplete || request.isComplete
        report.milliseconds = now
        report.laneCount = max(Int(request.laneCount), 1)
        report.directories = request.directories
        report.copyBytesPerSecond = max(request.copyBytesPerSecond, 0)
        brokers[id] = report
        for topic in request.topics {
            for load in topic.partitions {
                guard let partition = image.topics[topic.topicID, load.partitionIndex],
                    partition.replicas.contains(id)
                else { continue }
                let place = ReplicaPlace(
                    directory: load.directory < report.directories.count ? load.directory : -1,
                    lane: load.lane < report.laneCount ? load.lane : -1)
                var entry = table[topic.topicID, load.partitionIndex]
                entry.keep(brokers: partition.replicas)
                var replica = LoadTable.Replica(
                    broker: id, place: place, isMoving: load.isMoving, byteCount: load.bytes)
                replica.uploadedByteCount = UploadedBytesField.read(load.unknownTaggedFields) ?? 0
                entry.note(replica)
                if partition.leader == id, load.bytesInPerSecond >= 0 {
                    entry.bytesIn.note(load.bytesInPerSecond, now: now, windowMilliseconds: window)
                    entry.bytesOut.note(load.bytesOutPerSecond, now: now, windowMilliseconds: window)
                }
                table[topic.topicID, load.partitionIndex] = entry
            }
        }
    }

    /// Forgets deleted topics and unregistered brokers.
    mutating func forget(_ delta: MetadataDelta, _ image: MetadataImage) {
        for id in delta.deletedTopics.keys { table.remove(id) }
        for id in delta.changedBrokers where image.brokers[id] == nil {
            (brokers[id], freed[id]) = (nil, nil)
        }
    }

    /// A broker has given up its replica of a partition.
    mutating func noteRemoval(of partition: Int32, _ topicID: TopicID, from broker: Int32, now: Int64) {
        var entry = table[topicID, partition]
        guard let replica = entry[broker] else { return }
        noteFreed(replica.byteCount, on: broker, replica.place.directory, now: now)
        entry.keep(brokers: entry.replicas.map(\.broker).filter { $0 != broker })
        table[topicID, partition] = entry
    }

    private mutating func noteFreed(_ byteCount: Int64, on broker: Int32, _ directory: Int16, now: Int64) {
        let before = freedByteCount(on: broker, directory, now: now)
        freed[broker, default: [:]][directory] = FreedSpace(
            byteCount: before.addingSaturated(byteCount), endMilliseconds: now + Self.deletionMilliseconds)
    }

    func freedByteCount(on broker: Int32, _ directory: Int16, now: Int64) -> Int64 {
        guard let space = freed[broker]?[directory], now < space.endMilliseconds else { return 0 }
        return space.byteCount
    }

    // MARK: Moves inside a broker

    /// Has the response to the broker's next report order a move between lanes or directories.
    mutating func order(_ move: Move, _ topicID: TopicID, now: Int64) {
        var broker: Int32 = -1
        var target = ReplicaPlace()
        switch move.action {
        case .lane(let id, _, let lane): (broker, target.lane) = (id, Int16(clamping: lane))
        case .directory(let id, _, let directory):
            (broker, target.directory) = (id, Int16(clamping: directory))
        case .leader, .copy: return
        }
        insideMoves[move.partition] = InsideMove(
            move: move, topicID: topicID, broker: broker, target: target,
            deadline: now + Self.staleMilliseconds)
    }

    /// The orders that a broker has not got yet.
    mutating func takeOrders(of broker: Int32, now: Int64) -> [ReportLoadResponse.Move] {
        let due = insideMoves.values.filter { $0.broker == broker && !$0.isDelivered }
        for one in due {
            insideMoves[one.move.partition]?.isDelivered = true
            insideMoves[one.move.partition]?.deadline = now + Self.orderMilliseconds
        }
        return due.map {
            ReportLoadResponse.Move(
                topicID: $0.topicID, partitionIndex: $0.move.partition.partition,
                directory: $0.target.directory,
                lane: $0.target.lane)
        }
    }

    /// Withdraws the orders that no broker has got yet.
    mutating func withdrawOrders() { insideMoves = insideMoves.filter(\.value.isDelivered) }

    /// Removes the moves that have ended.
    /// - Returns: them, each with whether its replica is where it should be.
    mutating func takeEndedMoves(_ image: MetadataImage, now: Int64) -> [(move: Move, isDone: Bool)] {
        var ended: [(move: Move, isDone: Bool)] = []
        for (partition, one) in insideMoves {
            let replica = table[one.topicID, partition.partition][one.broker]
            let isThere =
                one.target.lane >= 0
                ? replica?.place.lane == one.target.lane : replica?.place.directory == one.target.directory
            let isMoving = one.target.lane < 0 && replica?.isMoving == true
            if isThere ? isMoving && image.brokers[one.broker]?.isActive == true : now < one.deadline {
                continue
            }
            insideMoves[partition] = nil
            ended.append((one.move, isThere))
            if isThere, !isMoving, case .directory(_, let source, _) = one.move.action {
                noteFreed(one.move.byteCount, on: one.broker, Int16(clamping: source), now: now)
            }
        }
        return ended
    }
}
