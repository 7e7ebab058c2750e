internal import Base
internal import KafkaProtocol
internal import Replication
internal import Settings
internal import SystemIO
internal import Transport

/// Connects the replication streams of a lane with their `StreamConnection`s, which may be on other lanes.
/// `ReplicaStream` decides what they send.
final class StreamLinks: @unchecked Sendable {
    // @unchecked: other lanes use only `gaps` and `core.lane`.

    /// Called with the node ID of a leader when a connection with open streams was lost.
    var leaderLost: (Int32) -> Void = { _ in }
    /// The instances of all lanes, once they run.
    var siblings: () -> [StreamLinks] = { [] }
    let core: LaneCore
    /// Between the reports that leave on the connections of this lane.
    private let gaps = MessageGaps()
    private var routes: [ObjectIdentifier: StreamRoute] = [:]
    /// The connections on this lane.
    private var connections: [StreamConnection.Key: StreamConnection] = [:]
    /// What this lane receives from each leader, while it may share connections.
    private var traffic: [Int32: StreamSharing.Traffic] = [:]

    init(_ core: LaneCore) { self.core = core }

    // MARK: The streams of this lane

    /// - Parameter peer: nil if the leader's address is not known.
    func perform(_ step: ReplicaStream.Step, of stream: ReplicaStream, to peer: PeerBroker?) {
        if step == .close { return close(stream, peer) }
        guard let peer else { return stream.close() }
        guard case .send(let sequence, let commands) = step else { return open(stream, to: peer) }
        guard let route = routes[ObjectIdentifier(stream)] else { return }
        let request = ReplicaStreamRequest(
            replicaID: core.nodeID, replicaEpoch: core.brokerEpoch, sequence: sequence, commands: commands)
        let isAlone = route.carrier.gaps.noteIsAlone(now: core.lane.now)
        route.onCarrier(mayVisit: isAlone) { route.connection?.send(request, of: route, to: peer) }
    }

    private func open(_ stream: ReplicaStream, to peer: PeerBroker) {
        invariant(routes[ObjectIdentifier(stream)] == nil, "a stream to node \(peer.id) opens twice")
        let shared = sharedCarrier(for: peer.id)
        let carrier = traffic[peer.id]?.isHeavy == true ? nil : shared
        let key = StreamConnection.Key(
            leader: peer.id, use: carrier == nil ? .replicaStream(lane: stream.lane) : .sharedReplicaStreams)
        // A burst of one lane must not fill the connection for long before it is noticed.
        if carrier != nil { stream.windowByteCount = lightByteCount }
        let route = StreamRoute(stream, of: self, on: carrier ?? self, isMeasured: shared != nil)
        routes[ObjectIdentifier(stream)] = route
        let request = ReplicaStreamRequest(
            replicaID: core.nodeID, replicaEpoch: core.brokerEpoch, lane: Int32(stream.lane),
            windowBytes: Int32(clamping: stream.windowByteCount),
            partitionBytes: Int32(clamping: core.settings[BrokerSettings.replicaFetchMaximumBytes]))
        route.onCarrier { route.carrier.connection(key).open(route, request, to: peer) }
    }

    private func sharedCarrier(for leader: Int32) -> StreamLinks? {
        let (lanes, setting) = (siblings(), core.settings[BrokerSettings.replicaStreamSharedLanes])
        let sharing = StreamSharing(lane: core.lane.index, of: lanes.count, setting: setting)
        return sharing.carrier(for: leader).map { lanes[$0] }
    }

    private var lightByteCount: Int {
        StreamSharing.lightByteCount(windowByteCount: core.replicas.settings.streamWindowByteCount)
    }

    private func close(_ stream: ReplicaStream, _ peer: PeerBroker?) {
        guard let route = routes.removeValue(forKey: ObjectIdentifier(stream)) else { return }
        route.onCarrier { route.connection?.remove(route, from: peer) }
    }

    func receive(_ entries: BufferSlice, on route: StreamRoute) {
        let (stream, now) = (route.stream, core.monotonicTime)
        do {
            core.metrics.noteReplicated(receivedByteCount: try stream.receive(entries, now: now))
        } catch {
            StreamConnection.logMalformedMessage(from: stream.leader, core)
            return stream.close()
        }
        guard route.isMeasured else { return }
        let needsOtherConnection = traffic[stream.leader, default: StreamSharing.Traffic()].noteMessage(
            byteCount: entries.byteCount, limit: lightByteCount, now: now)
        // The partitions are fetched until the next streams are open.
        if needsOtherConnection { core.replicas.closeStreams(from: stream.leader) }
    }

    // MARK: The connections on this lane

    private func connection(_ key: StreamConnection.Key) -> StreamConnection {
        if let known = connections[key] { return known }
        let made = StreamConnection(key, core) { [self] isLost in
            connections[key] = nil
            if isLost { leaderLost(key.leader) }
        }
        connections[key] = made
        return made
    }

    /// The lane ends.
    func close() {
        for connection in connections.values { connection.close() }
        routes = [:]
    }
}
