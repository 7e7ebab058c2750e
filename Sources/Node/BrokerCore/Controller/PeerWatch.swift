internal import Base
internal import ClusterMetadata
internal import ClusterRules
internal import Settings
internal import Transport

/// Pings the other brokers, reports those that do not answer to the controller, and has this broker step down
/// when it is the one that is cut off. On the first lane. `PeerLiveness` does the counting.
///
/// | this broker | it |
/// | --- | --- |
/// | has lost a peer, but not the controller | reports the peer; the controller decides |
/// | has lost the controller, but no peer | serves on: the quorum may be lost |
/// | has lost both | steps down where a lost peer is in sync |
/// | hears from a peer that it was demoted or fenced, but gets no metadata | steps down everywhere |
final class PeerWatch: TimerHandler {
    private let core: LaneCore
    private unowned let host: ControllerHost
    private var liveness = PeerLiveness()
    private var timer: (id: TimerID, due: UInt64)?
    private var view = PeerView()
    private var reported: Set<Int32> = []
    /// The peers whose last answer has named stalled lanes. This node reports that, because health may
    /// not reach them.
    private var stalledPeers: Set<Int32> = []
    /// The fenced ones among them with a ping under way.
    private var askedFencedPeers: Set<Int32> = []

    init(_ core: LaneCore, _ host: ControllerHost) {
        self.core = core
        self.host = host
    }

    /// The time between two pings of a peer; nil if they are switched off.
    static func tickMilliseconds(_ settings: SettingValues) -> Int64? {
        let timeout = settings[BrokerSettings.silenceMilliseconds]
        return timeout == 0 ? nil : max(Int64(timeout / PeerLiveness.ticksPerTimeout), shortestMilliseconds)
    }

    private static let shortestMilliseconds: Int64 = 10

    /// The broker serves in a cluster of several nodes.
    func begin() {
        guard timer == nil, core.configuration.roles.contains(.broker) else { return }
        // Without pings the ticks still tell the lanes what the controller supports.
        let length = Self.tickMilliseconds(core.settings) ?? 2_000
        // Other periodic work wakes the lane at the same moments.
        let aligned = core.lane.nextMoment(everyMilliseconds: length)
        let isTooSoon = aligned < core.lane.moment(afterMilliseconds: length / 2)
        let due = isTooSoon ? aligned.adding(milliseconds: length) : aligned
        timer = (core.lane.schedule(at: due, self), due)
    }

    func end() {
        if let timer { core.lane.cancel(timer.id) }
        timer = nil
    }

    func timerFired(_ tag: UInt64) {
        let delay = core.lane.now.subtractingSaturated(timer?.due ?? 0)
        timer = nil
        begin()
        let isMember = host.membership.state == .serving || host.membership.state == .leaving
        guard let length = Self.tickMilliseconds(core.settings), isMember else {
            liveness = PeerLiveness()
            for id in stalledPeers { noteStall(nil, of: id) }
            return publish()
        }
        let active = core.metadata.brokers.sorted.filter { $0.isActive && $0.id != core.nodeID }
        let peers = active.compactMap { core.peer($0.id) }
        let due = liveness.tick(peers.map(\.id), isLate: delay > .nanoseconds(milliseconds: length / 2))
        for peer in peers where due.contains(peer.id) { ping(peer, tickMilliseconds: length) }
        for id in stalledPeers.subtracting(peers.map(\.id)).sorted() {
            followStall(ofFenced: id, tickMilliseconds: length)
        }
        publish()
        // By the time that a peer counts as silent, it is known whether the controller is lost too.
        if liveness.hasSuspects { host.membership.checkContact() }
    }

    private func ping(_ peer: PeerBroker, tickMilliseconds: Int64) {
        // After an outage of the quorum, peers may say for a moment longer that they have stepped down.
        let wasInTouch = !isOutOfTouch
        sendPing(to: peer, tickMilliseconds: tickMilliseconds) { watch, outcome in
            if !wasInTouch, case .answered(_, let knowsSuccessors) = outcome {
                watch.liveness.note(.answered(knowsSuccessors: knowsSuccessors), of: peer.id)
            } else {
                watch.liveness.note(outcome, of: peer.id)
            }
            watch.publish()
        }
    }

    /// A broker whose first lane is stalled gets fenced. It is pinged for as long as it names the cause.
    private func followStall(ofFenced id: Int32, tickMilliseconds: Int64) {
        guard let peer = core.peer(id) else { return noteStall(nil, of: id) }
        guard askedFencedPeers.insert(id).inserted else { return }
        sendPing(to: peer, tickMilliseconds: tickMilliseconds) { watch, _ in watch.askedFencedPeers.remove(id)
        }
    }

    private func sendPing(
        to peer: PeerBroker, tickMilliseconds: Int64,
        then: @escaping (PeerWatch, PeerLiveness.Outcome) -> Void
    ) {
        let timeout = tickMilliseconds.multipliedSaturated(by: Int64(2 * PeerLiveness.ticksPerTimeout))
        let ping = PeerPing(from: core.nodeID, metadataOffset: host.committedOffset, milliseconds: timeout) {
            [weak self] outcome, stall in
            guard let self, timer != nil else { return }
            noteStall(stall, of: peer.id)
            then(self, outcome)
        }
        core.peers.send(ping, to: peer.id, at: peer.address, .pings)
    }

    private func noteStall(_ description: String?, of id: Int32) {
        if let description {
            stalledPeers.insert(id)
            core.findings.report(.ofStalledLanes(node: id, description), key: "\(id)")
        } else if stalledPeers.remove(id) != nil {
            core.findings.withdraw(.laneStalled, key: "\(id)")
        }
    }

    /// Whether heartbeats have had no answer for a little less than two ticks.
    private var isOutOfTouch: Bool {
        guard let since = host.membership.unansweredSince, let length = Self.tickMilliseconds(core.settings)
        else { return false }
        return core.lane.now >= since.adding(milliseconds: length.addingSaturated(length / 2))
    }

    private func publish() {
        let unreachable = liveness.unreachable
        if unreachable != reported {
            for id in unreachable.subtracting(reported).sorted() {
                core.logger.log(.warn, "broker does not answer", [LogField("broker", id)])
            }
            reported = unreachable
            host.membership.report(unreachablePeers: unreachable)
        }
        let next = PeerView(
            silentPeers: liveness.silent, isOutOfTouch: isOutOfTouch, isDeposed: liveness.isDeposed,
            honorsDemotions: host.membership.controllerTracksDemotions)
        if next == view { return }
        if next.isCutOff, !view.isCutOff {
            let reason =
                next.isDeposed
                ? "other brokers lead its partitions, and it gets no metadata"
                : "it reaches neither the controller nor brokers \(next.silentPeers.sorted())"
            core.logger.log(.warn, "broker is cut off and steps down", [LogField("reason", reason)])
        } else if view.isCutOff, !next.isCutOff {
            core.logger.log(.info, "broker is no longer cut off", [])
        }
        view = next
        host.feed.publish(next)
    }
}
