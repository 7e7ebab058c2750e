internal import Base
internal import ClusterMetadata
internal import ClusterRules
internal import NodeLinks
internal import RaftController
internal import RecordFormat
internal import Settings
internal import Transport

/// An address at which other nodes reach, or have reached, a process with this node's ID.
struct OwnAddress {
    let address: NodeAddress
    let isOfController: Bool

    /// Those of a node's endpoints to which other nodes connect, each address once.
    static func list(
        broker: [NodeEndpoint] = [], voter: [KRaftVoter.Endpoint] = [], _ configuration: BrokerConfiguration
    ) -> [OwnAddress] {
        let first = broker.first { $0.name == configuration.interBrokerListener }.map {
            OwnAddress(address: NodeAddress(host: $0.host, port: $0.port), isOfController: false)
        }
        let second = (voter.first { $0.name == configuration.controllerListenerName } ?? voter.first).map {
            OwnAddress(address: NodeAddress(host: $0.host, port: $0.port), isOfController: true)
        }
        return [first, second?.address == first?.address ? nil : second].compactMap(\.self)
    }
}

/// Finds out whether another process runs with this node's ID and one of its directories. It sends only
/// ApiVersions to the addresses, and no password: other hosts may have them by now. On the first lane.
final class OriginalSearch {
    private let core: LaneCore
    private var probes: [(place: OwnAddress, link: NodeLink)] = []
    private var silence: SilentOriginal
    private var completion: ((OwnAddress?) -> Void)?
    private let links: PeerLinks
    /// The controllers that are asked while an address is silent, except for those with an open question.
    var witnesses: [PeerBroker] = []
    var directory: DirectoryID?
    /// The addresses of this process. A proxy in front of it may accept connections before it forwards them.
    var present: [NodeAddress] = []

    init(_ core: LaneCore) {
        self.core = core
        links = core.peers.makeSibling()
        silence = SilentOriginal(
            sessionMilliseconds: Int64(core.settings[BrokerSettings.sessionMilliseconds]),
            recentMilliseconds: RecentFetches.milliseconds(core.settings))
    }

    /// - Parameter completion: called once, with the address of the other process if there is one.
    func run(at places: [OwnAddress], _ completion: @escaping (OwnAddress?) -> Void) {
        self.completion = completion
        probes = places.map { place in
            var settings =
                place.isOfController ? core.configuration.controllerLinks : core.configuration.links
            (settings.login, settings.clusterID) = (nil, core.clusterID)
            (settings.connectMilliseconds, settings.requestMilliseconds) = (Self.longest, Self.longest)
            return (
                place,
                NodeLink(place.address, nodeID: core.nodeID, core.lane, settings, links.resolver, seed: 0)
            )
        }
        for (place, link) in probes {
            link.opened = { [weak self, unowned link] in
                if self?.isOriginal(link.identity) == true { self?.finish(place) }
                link.close()
            }
            // The request is never sent. It makes the link try all addresses of a name.
            let probe = BrokerProbe(milliseconds: Self.longest) { [weak self] _ in
                self?.probes.removeAll { $0.link === link }
                link.close()
                self?.decide()
            }
            link.send(probe)
        }
        decide()
        scheduleTick()
    }

    /// The milliseconds for an answer, unless `SilentOriginal` ends the wait before.
    private static let longest: Int64 = 60_000

    private func isOriginal(_ identity: NodeIdentity?) -> Bool {
        guard let other = identity?.process else { return false }
        let own = core.ownProcess
        return other.number != own.number && other.directories.contains(where: own.directories.contains)
    }

    private func scheduleTick() {
        guard completion != nil else { return }
        core.lane.schedule(afterMilliseconds: SilentOriginal.tickMilliseconds) { [weak self] in
            guard let self, completion != nil else { return }
            silence.tick()
            decide()
            for witness in exchange(&witnesses, with: []) { ask(witness) }
            scheduleTick()
        }
    }

    private func ask(_ witness: PeerBroker) {
        if silence.hasAccepted {
            CopyRequests.askIfUnfenced(core.nodeID, of: witness, links) { [weak self] in
                self?.silence.isUnfenced = $0
                self?.decide()
            }
        }
        RecentFetches.ask(witness, links, within: RecentFetches.milliseconds(core.settings)) { [weak self] in
            guard let self else { return }
            witnesses.append(witness)
            guard let disks = $0?.filter({ $0.id == self.core.nodeID }).map(\.directory) else { return }
            silence.note(isHeard: disks.contains { $0 == self.directory })
            decide()
        }
    }

    private func decide() {
        guard let silent = probes.first?.place else { return finish(nil) }
        silence.hasAccepted = probes.contains {
            $0.link.awaitsVersions && !present.contains($0.place.address)
        }
        if silence.verdict != .undecided { finish(silence.verdict == .runs ? silent : nil) }
    }

    private func finish(_ found: OwnAddress?) {
        guard let completion = completion.take() else { return }
        cancel()
        completion(found)
    }

    func cancel() {
        completion = nil
        for probe in exchange(&probes, with: []) { probe.link.close() }
        links.close()
    }
}
