internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import Replication
internal import SystemIO
internal import Transport

/// A follower's connection to a leader, with the replication streams of one lane or of several. It closes
/// with its last stream, and any failure closes all of them. Only the lane of `core` uses it.
final class StreamConnection {
    struct Key: Hashable {
        let leader: Int32
        let use: PeerLinks.Use
    }

    private let key: Key
    private let core: LaneCore
    /// Nil once the connection is closed. The argument says whether it was lost with open streams.
    private var ended: ((_ isLost: Bool) -> Void)?
    private var routes: [Int32: StreamRoute] = [:]
    private var nextStreamID: Int32
    /// Whether the leader has accepted a stream.
    private var isOpen = false
    /// When the streams are next told that the incomplete message is still arriving; nil without one.
    private var progressTime: UInt64?

    init(_ key: Key, _ core: LaneCore, ended: @escaping (_ isLost: Bool) -> Void) {
        self.key = key
        self.core = core
        self.ended = ended
        nextStreamID =
            key.use == .sharedReplicaStreams ? SerialNumber.nearWrap : ReplicaStreamRequest.soleStreamID
    }

    private var timeoutMilliseconds: Int64 { core.replicas.settings.streamTimeout.wholeMilliseconds }

    // MARK: Requests

    func open(_ route: StreamRoute, _ request: ReplicaStreamRequest, to peer: PeerBroker) {
        invariant(ended != nil, "a stream opens on a closed connection to node \(key.leader)")
        invariant(route.connection == nil, "a stream to node \(key.leader) gets a second connection")
        var request = request
        // An ID returns only after a whole cycle, because messages of a closed stream may still arrive.
        (route.connection, route.streamID, request.streamID) = (self, nextStreamID, nextStreamID)
        routes[nextStreamID] = route
        repeat { nextStreamID = SerialNumber.next(after: nextStreamID) } while routes[nextStreamID] != nil
        core.peers.ask(request, of: peer.id, at: peer.address, key.use, milliseconds: timeoutMilliseconds) {
            [self] result in
            if case .failure(.disconnected) = result { return close(isLost: isOpen) }
            guard case .success(let answer) = result else { return close() }
            core.peers.noteRefusal(answer.body.errorCode, of: .replicaStream)
            guard answer.body.errorCode == .none, let link = core.peers.link(to: peer.id, key.use) else {
                return close()
            }
            isOpen = true
            link.pushed = { [self] in receive($0) }
            link.receivedPart = { [self] in noteProgress() }
            link.lost = { [self] _ in close(isLost: true) }
            route.onOwner { route.stream.noteOpened(now: route.owner.core.monotonicTime) }
        }
    }

    func send(_ request: ReplicaStreamRequest, of route: StreamRoute, to peer: PeerBroker) {
        var request = request
        request.streamID = route.streamID
        let report = StreamReport(request, on: self, milliseconds: timeoutMilliseconds)
        core.peers.send(report, to: peer.id, at: peer.address, key.use)
    }

    /// - Parameter peer: nil if the leader's address is not known any more.
    func remove(_ route: StreamRoute, from peer: PeerBroker?) {
        (route.connection, routes[route.streamID]) = (nil, nil)
        guard !routes.isEmpty, let peer else { return close() }
        let sequence = ReplicaStreamRequest.closingSequence
        send(ReplicaStreamRequest(replicaID: core.nodeID, sequence: sequence), of: route, to: peer)
    }

    // MARK: Events of the connection

    private func noteProgress() {
        if let progressTime {
            if core.lane.now < progressTime { return }
            for (_, route) in routes.sorted(by: { $0.key < $1.key }) {
                route.onOwner { route.stream.noteProgress(now: route.owner.core.monotonicTime) }
            }
        }
        progressTime = core.lane.moment(afterMilliseconds: timeoutMilliseconds / 4)
    }

    private func receive(_ frame: BufferSlice) {
        progressTime = nil
        guard let (streamID, entries) = PushHeader.split(frame) else {
            Self.logMalformedMessage(from: key.leader, core)
            return close()
        }
        routes[streamID]?.deliver(entries)
    }

    static func logMalformedMessage(from leader: Int32, _ core: LaneCore) {
        core.logger.log(.warn, "malformed replication stream closed", [LogField("leader", leader)])
    }

    func close(isLost: Bool = false) {
        guard let ended = ended.take() else { return }
        ended(isLost)
        for (_, route) in exchange(&routes, with: [:]).sorted(by: { $0.key < $1.key }) {
            route.connection = nil
            route.onOwner { route.stream.close() }
        }
        core.peers.close(key.leader, key.use)
    }
}

/// A request of a stream that gets no response.
private final class StreamReport: Exchange {
    private let request: ReplicaStreamRequest
    private let carrier: StreamConnection

    init(_ request: ReplicaStreamRequest, on carrier: StreamConnection, milliseconds: Int64) {
        self.request = request
        self.carrier = carrier
        super.init(.replicaStream, ReplicaStreamRequest.versions, milliseconds: milliseconds, sent: {})
    }

    override func encode(into writer: inout MessageWriter, clientID: String) throws(ProtocolError) {
        try writer.writeRequest(request, version: version, correlationID: correlationID, clientID: clientID)
    }

    override func fail(_ error: LinkError) { carrier.close() }
}
