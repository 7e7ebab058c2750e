internal import Base
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Synchronization
internal import SystemIO
internal import Transport

/// Runs a `ReplicaFeed` on the lane of its partitions, and connects it with a `FeedConnection`, which may be
/// on another lane.
final class LaneFeed: WokenFetch, TimerHandler, @unchecked Sendable {
    // @unchecked: the connection's lane uses only constants and the atomic, in the methods of the first
    // section. All else runs on the lane of `broker`.

    private let streamID: Int32
    private let broker: BrokerLane
    private let connection: FeedConnection
    private let feed: ReplicaFeed
    /// The size of the commands that wait in the lane's inbox.
    private let submittedByteCount = Atomic<Int>(0)
    private var isClosed = false
    private var timer: TimerID?

    /// How long a new high watermark waits for records to travel with.
    private static let highWatermarkMilliseconds: Int64 = 20
    /// A follower reports only what it was sent, so its commands stay far below this while the lane is busy.
    private static let submittedByteLimit = 16 << 20

    // MARK: On the connection's lane

    init(_ request: ReplicaStreamRequest, on broker: BrokerLane, sendingThrough connection: FeedConnection) {
        streamID = request.streamID
        self.broker = broker
        self.connection = connection
        feed = ReplicaFeed(
            to: request.replicaID, of: broker.core.replicas, windowByteCount: Int(request.windowBytes),
            partitionByteCount: Int(request.partitionBytes))
        broker.core.lane.perform(from: connection.lane) { [self] in begin() }
    }

    func submitCommands(_ commands: [UInt8], brokerEpoch: Int64) {
        let byteCount = commands.count
        guard submittedByteCount.add(byteCount, ordering: .relaxed).oldValue < Self.submittedByteLimit else {
            return connection.close(because: "too many commands wait for a lane")
        }
        broker.core.lane.perform(from: connection.lane, mayVisit: true) { [self] in
            submittedByteCount.subtract(byteCount, ordering: .relaxed)
            takeCommands(commands, brokerEpoch: brokerEpoch)
        }
    }

    func requestClose() { broker.core.lane.perform(from: connection.lane) { [self] in close() } }

    // MARK: On the lane of the partitions

    private func begin() {
        // `close` breaks both cycles.
        feed.wake = { [self] in wake($0) }
        broker.service(FeedService.self).feeds.append(self)
    }

    private func takeCommands(_ commands: [UInt8], brokerEpoch: Int64) {
        if isClosed { return }
        do {
            try feed.takeCommands(
                commands.span.bytes, brokerEpoch: brokerEpoch, now: broker.core.monotonicTime
            ) {
                let lane = broker.placement.lane(of: $0)
                return lane == broker.index ? nil : lane
            }
        } catch {
            close()
            connection.lane.perform(from: broker.core.lane) { [connection] in
                connection.close(because: "a command of the stream is malformed")
            }
        }
    }

    func close() {
        if exchange(&isClosed, with: true) { return }
        feed.close()
        cancelTimer()
        broker.service(FeedService.self).feeds.removeAll { $0 === self }
    }

    private func wake(_ urgency: ReplicaFeed.Urgency) {
        if urgency == .now { return broker.noteWoken(self) }
        let lane = broker.core.lane
        timer = lane.schedule(at: lane.moment(afterMilliseconds: Self.highWatermarkMilliseconds), self)
    }

    private func cancelTimer() { if let timer = timer.take() { broker.core.lane.cancel(timer) } }

    func timerFired(_ tag: UInt64) {
        timer = nil
        broker.noteWoken(self)
    }

    func readAgain() {
        cancelTimer()
        feed.takeMessages(broker.core.coldReads.access, now: broker.core.monotonicTime) { send($0) }
    }

    private func send(_ message: borrowing FeedMessage) {
        let (payload, lane) = (encode(message), broker.core.lane)
        let isAlone = connection.gaps.noteIsAlone(now: lane.now)
        connection.lane.perform(from: lane, mayVisit: isAlone) { [connection] in connection.push(payload) }
        broker.core.metrics.noteReplicated(sentByteCount: message.recordByteCount)
    }

    private func encode(_ message: borrowing FeedMessage) -> OutboundPayload {
        let bytes = message.writer.bytes
        let room = broker.core.lane.outboundRoom(byteCount: PushHeader.byteCount + bytes.count)
        PushHeader.store(streamID: streamID, in: room)
        room.buffer.copy(bytes.span.bytes, to: room.range.lowerBound + PushHeader.byteCount)
        var payload = OutboundPayload()
        payload.append(room, splicing: message.slices) { position, slice in
            let records = FileRegion(slice.file, position: slice.position, byteCount: slice.byteCount)
            return (PushHeader.byteCount + position, records)
        }
        return payload
    }
}
