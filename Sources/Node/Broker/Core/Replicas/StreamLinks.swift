internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import Replication
internal import Settings
internal import SystemIO

/// The connections of a lane's replication streams to their leaders. `ReplicaStream` decides what they send.
final class StreamLinks {
    /// Called with the node ID of a leader when the connection of an open stream was lost.
    var leaderLost: (Int32) -> Void = { _ in }
    private let core: LaneCore

    init(_ core: LaneCore) { self.core = core }

    /// - Parameter peer: nil if the leader's address is not known.
    func perform(_ step: ReplicaStream.Step, of stream: ReplicaStream, to peer: PeerBroker?) {
        let use = PeerLinks.Use.replicaStream(lane: stream.lane)
        if step == .close { return core.peers.close(stream.leader, use) }
        guard let peer else { return stream.close() }
        var request = ReplicaStreamRequest(replicaID: core.nodeID, replicaEpoch: core.brokerEpoch)
        guard case .send(let sequence, let commands) = step else { return open(stream, request, peer, use) }
        (request.sequence, request.commands) = (sequence, commands)
        core.peers.send(
            StreamReport(request, of: stream, milliseconds: timeoutMilliseconds), to: peer.id,
            at: peer.address, use)
    }

    private var timeoutMilliseconds: Int64 { core.replicas.settings.streamTimeout.wholeMilliseconds }

    private func open(
        _ stream: ReplicaStream, _ request: ReplicaStreamRequest, _ peer: PeerBroker, _ use: PeerLinks.Use
    ) {
        var request = request
        request.lane = Int32(stream.lane)
        request.windowBytes = Int32(clamping: stream.windowByteCount)
        request.partitionBytes = Int32(clamping: core.settings[BrokerSettings.replicaFetchMaximumBytes])
        core.peers.ask(request, of: peer.id, at: peer.address, use, milliseconds: timeoutMilliseconds) {
            [self] result in
            guard case .success(let answer) = result else { return stream.close() }
            core.peers.noteRefusal(answer.body.errorCode, of: .replicaStream)
            guard answer.body.errorCode == .none, let link = core.peers.link(to: peer.id, use) else {
                return stream.close()
            }
            link.pushed = { [self] in receive($0, on: stream) }
            link.lost = { [self] _ in
                stream.close()
                leaderLost(stream.leader)
            }
            stream.noteOpened(now: core.monotonicTime)
        }
    }

    private func receive(_ frame: BufferSlice, on stream: ReplicaStream) {
        let message = BufferSlice(frame.buffer, frame.range.dropFirst(MemoryLayout<Int32>.size))
        do {
            core.metrics.noteReplicated(
                receivedByteCount: try stream.receive(message, now: core.monotonicTime))
        } catch {
            core.logger.log(.warn, "malformed replication stream closed", [LogField("leader", stream.leader)])
            stream.close()
        }
    }
}

/// A request with commands, which gets no response.
private final class StreamReport: Exchange {
    private let request: ReplicaStreamRequest
    private let stream: ReplicaStream

    init(_ request: ReplicaStreamRequest, of stream: ReplicaStream, milliseconds: Int64) {
        self.request = request
        self.stream = stream
        super.init(.replicaStream, ReplicaStreamRequest.versions, milliseconds: milliseconds, sent: {})
    }

    override func encode(into writer: inout MessageWriter, clientID: String) throws(ProtocolError) {
        try writer.writeRequest(request, version: version, correlationID: correlationID, clientID: clientID)
    }

    override func fail(_ error: LinkError) { stream.close() }
}
