internal import Base
internal import KafkaProtocol
internal import LogStorage
internal import NodeLinks
internal import RecordFormat
internal import Replication
internal import Security
internal import SystemIO
internal import Transport

/// Connects a `ReplicaFeed` with its follower. The connection is on the lane of the feed's partitions.
final class FeedConnection: WokenFetch, TicketHolder, TimerHandler {
    /// The request that has opened the stream.
    private let opening: RequestContext
    private let broker: BrokerLane
    private let feed: ReplicaFeed
    private let ended: (FeedConnection) -> Void
    private var sequence: Int64 = 0
    private var timer: TimerID?

    /// How long a new high watermark waits for records to travel with.
    private static let highWatermarkMilliseconds: Int64 = 20

    init(
        _ request: ReplicaStreamRequest, _ context: RequestContext, ended: @escaping (FeedConnection) -> Void
    ) {
        opening = context
        broker = context.broker
        self.ended = ended
        feed = ReplicaFeed(
            to: request.replicaID, of: context.core.replicas, windowByteCount: Int(request.windowBytes),
            partitionByteCount: Int(request.partitionBytes))
        // `ReplicaFeed.close` breaks this cycle.
        feed.wake = { [self] in wake($0) }
    }

    /// Carries out the commands of a later request.
    func takeRequest(_ request: ReplicaStreamRequest, _ context: RequestContext) {
        sequence += 1
        guard request.sequence == sequence, request.replicaID == feed.nodeID else {
            return close(because: "a request of the stream is missing")
        }
        let commands = request.commands
        do {
            try feed.takeCommands(
                commands.span.bytes, brokerEpoch: request.replicaEpoch, now: broker.core.monotonicTime
            ) {
                let lane = broker.placement.lane(of: $0)
                return lane == broker.index ? nil : lane
            }
        } catch {
            return close(because: "a command of the stream is malformed")
        }
        // Not through the context, because the quotas of clients do not apply to replication.
        context.ticket.completeWithoutResponse()
        context.noteResponse()
        context.retire()
    }

    /// The ACLs have changed. A connection keeps its principal, so requests need no check of their own.
    func checkPermission() {
        if !opening.allowsOnCluster(.clusterAction) { close(because: "the permission was revoked") }
    }

    private func close(because reason: String) {
        opening.logRefusal("replication stream closed", .warn, [LogField("reason", reason)])
        opening.connection.close(because: reason)
    }

    func connectionEnded() {
        feed.close()
        cancelTimer()
        (opening.connection.context as? ConnectionState)?.replicaFeed = nil
        ended(self)
    }

    // MARK: Sending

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
        let (bytes, idByteCount) = (message.writer.bytes, MemoryLayout<Int32>.size)
        let room = broker.core.lane.outboundRoom(byteCount: idByteCount + bytes.count)
        room.buffer.storeBigEndian(UInt32(bitPattern: NodeLink.pushID), at: room.range.lowerBound)
        room.buffer.copy(bytes.span.bytes, to: room.range.lowerBound + idByteCount)
        var payload = OutboundPayload()
        payload.append(room, splicing: message.slices) { position, slice in
            let records = FileRegion(slice.file, position: slice.position, byteCount: slice.byteCount)
            return (idByteCount + position, records)
        }
        opening.connection.push(payload)
        broker.core.metrics.noteReplicated(sentByteCount: message.recordByteCount)
    }
}
