internal import Base
internal import ClusterMetadata
internal import ClusterRules
internal import LogStorage
internal import NodeLinks
package import RaftController
internal import RecordFormat
internal import Synchronization
internal import Transport

/// Keeps this process from taking the place of a running one with the same node and directory IDs (decision
/// 0091). On the first lane.
///
/// It searches for such a process at the start, and whenever the cluster shows this node with a registration
/// or an address that this process has not given it. Meanwhile the messages between this node and the quorum
/// wait, as on a slow network. A process that finds its original stays out until it ends: its disk falls
/// behind, so it must not take over when the original restarts.
package final class IdentityGuard {
    private unowned let host: ControllerHost
    private let core: LaneCore
    private let registration: RegisterBroker
    private let addresses: RememberedAddresses
    private var search: OriginalSearch?
    private var hasBegun = false
    private var isStopped = false
    /// Each belongs to an open request, so the limits of connections bound them.
    private var delayed: [() -> Void] = []
    /// Registrations up to this epoch need no search.
    private var knownEpoch: Int64
    /// The addresses that were searched since the voters last had that of this process.
    private var searched: Set<NodeAddress> = []
    private var lastVoterAddress: NodeAddress?
    private var reportLinks: PeerLinks?
    /// Stops the node.
    package var gaveUp: () -> Void = {}

    package var isCopy: Bool { core.presence.isCopy.load(ordering: .acquiring) }
    var isSearching: Bool { search != nil }

    /// Holds the node's requests until `begin`. Before the controller starts.
    package init(_ host: ControllerHost, _ registration: RegisterBroker) {
        self.host = host
        self.registration = registration
        core = host.core
        addresses = RememberedAddresses(host, registration)
        knownEpoch = core.logs.store.lastBrokerEpoch ?? addresses.endOffset - 1
        core.peers.isHolding = true
        host.controller.endpoint.isOutranked = core.presence.isOutranked
        host.controller.endpoint.leaderNamed = { [weak self] id, name, port in
            self?.note(leader: PeerBroker(id: id, address: NodeAddress(host: name, port: port)))
        }
    }

    // MARK: Searches

    /// The only voter acts as soon as its controller starts, so it searches before. It does not answer at its
    /// present addresses yet, and so cannot search there.
    /// - Parameter done: called at once for other nodes.
    package func searchIfOnlyVoter(_ done: @escaping () -> Void) {
        guard addresses.wasOnlyVoter else { return done() }
        // A port that the kernel chooses differs at each start, and any program may have the last one by now.
        let hasFixedPort = core.configuration.listeners.contains { $0.bind.port != 0 }
        searchAtStart(hasFixedPort ? addresses.former : [], done)
    }

    /// The controller has started.
    package func begin() {
        if hasBegun { return }
        let isNeeded = addresses.endOffset > 0 && !host.controller.isOnlyVoter
        searchAtStart(isNeeded ? addresses.former + addresses.present + voterAddress : []) {}
    }

    private func searchAtStart(_ places: [OwnAddress], _ done: @escaping () -> Void) {
        hasBegun = true
        let search = OriginalSearch(core)
        search.witnesses = addresses.wasOnlyVoter ? [] : otherControllers
        search.directory = host.controller.configuration.directoryID
        search.present = addresses.present.map(\.address)
        run(search, at: places.filter { searched.insert($0.address).inserted }) { [self] in
            if isCopy { return done() }
            addresses.accept { [self] in
                endSearch()
                done()
            }
        }
    }

    private var voterAddress: [OwnAddress] {
        OwnAddress.list(voter: host.controller.ownVoterEndpoint.map { [$0] } ?? [], core.configuration)
    }

    private var otherControllers: [PeerBroker] {
        var seen = Set((addresses.present + addresses.former).map(\.address))
        return (host.controller.voterIDs + host.controller.configuration.bootstrapNodes).compactMap { id in
            guard id != core.nodeID, let address = host.quorumMember.address(ofController: id),
                seen.insert(address).inserted
            else { return nil }
            return PeerBroker(id: id, address: address)
        }
    }

    private var isWatching: Bool { hasBegun && !isStopped && !isSearching && !isCopy }

    private func isPresent(_ address: NodeAddress) -> Bool {
        addresses.present.contains { $0.address == address }
    }

    /// A copy may have taken over while this node was away. The controller accepts a registration only from a
    /// process that knows the previous one, so this comes first.
    func metadataMoved() {
        guard isWatching else { return }
        addresses.metadataMoved()
        if host.controller.isOnlyVoter || !host.controller.hasStarted { return }
        var places: [OwnAddress] = []
        if let voter = voterAddress.first, voter.address != lastVoterAddress {
            lastVoterAddress = voter.address
            if isPresent(voter.address) { searched = [voter.address] }
            if searched.insert(voter.address).inserted { places.append(voter) }
        }
        if let broker = otherRegistration, broker.epoch > knownEpoch {
            knownEpoch = broker.epoch
            places += OwnAddress.list(broker: broker.endpoints, core.configuration)
        }
        if places.isEmpty { endIfReplaced() } else { searchAgain(at: places) }
    }

    /// This broker's registration, if another process has made it with the same disk or a copy.
    private var otherRegistration: BrokerImage? {
        guard let broker = host.image.brokers[core.nodeID],
            broker.incarnationID != registration.incarnationID,
            broker.directories.isEmpty
                || broker.directories.contains(where: registration.directories.contains)
        else { return nil }
        return broker
    }

    /// A copy that has served and is gone may have had the only replica of some records. Only a start reports
    /// that, and registering again would erase the evidence.
    private func endIfReplaced() {
        let epoch = host.membership.epoch
        guard epoch >= 0, host.membership.state != .ended, let other = otherRegistration,
            other.lastUnfencedEpoch > epoch
        else { return }
        core.logger.log(
            .error, "a copy of this node has served in its place",
            [LogField("hint", "keep the copy's disk, start this node again, and run dmq cluster health")])
        host.membership.end()
        gaveUp()
    }

    /// Raft ignores a leader with this node's ID, so no metadata would tell of it.
    private func note(leader: PeerBroker) {
        guard isWatching else { return }
        guard leader.id == core.nodeID else { return addresses.note(leader: leader) }
        if addresses.endOffset > 0, !isPresent(leader.address), searched.insert(leader.address).inserted {
            searchAgain(at: [OwnAddress(address: leader.address, isOfController: true)])
        }
    }

    private func searchAgain(at places: [OwnAddress]) {
        run(OriginalSearch(core), at: places) { [self] in if !isCopy { endSearch() } }
    }

    private func run(_ search: OriginalSearch, at places: [OwnAddress], _ done: @escaping () -> Void) {
        self.search = search
        core.peers.isHolding = true
        let asked = places.filter {
            !core.presence.isOutranked(core.nodeID, host: $0.address.host, port: $0.address.port)
        }
        search.run(at: asked) { [self] original in
            if let original { stayOut(for: original) }
            done()
        }
    }

    private func endSearch() {
        if isStopped { return }
        search = nil
        metadataMoved()
        if isSearching { return }
        core.peers.isHolding = isCopy
        for body in exchange(&delayed, with: []) { body() }
    }

    /// Runs `body` when the search that is under way has ended.
    func delay(_ body: @escaping () -> Void) { delayed.append(body) }

    // MARK: As a copy

    private var ownAddress: String { addresses.present.first?.address.description ?? "?" }

    private func stayOut(for original: OwnAddress) {
        let finding = Finding.ofBeingCopy(of: core.nodeID, at: ownAddress, original: "\(original.address)")
        core.presence.isCopy.store(true, ordering: .releasing)
        core.findings.report(finding)
        core.logger.log(
            .error, "another process runs with this node's IDs",
            [LogField("address", original.address), LogField("hint", finding.remedy)])
        let receivers =
            [original] + otherControllers.map { OwnAddress(address: $0.address, isOfController: true) }
        host.membership.end()
        host.controller.leaveAsDuplicate()
        endSearch()
        // The lanes of a broker that has been registered would take the other process's leaderships for their
        // own. Its next start waits.
        if host.membership.epoch >= 0 { return gaveUp() }
        // A drill raises no alarm in the cluster that its volumes came from.
        if addresses.hasOutranked { return }
        reportLinks = core.peers.makeSibling()
        report(to: receivers)
    }

    /// Reports to the first of `receivers` for as long as that answers.
    private func report(to receivers: [OwnAddress]) {
        guard let reportLinks else { return }
        CopyRequests.report(copyOf: core.nodeID, at: ownAddress, to: receivers[0], reportLinks) {
            [weak self] isAnswered in
            self?.core.lane.schedule(afterMilliseconds: CopyRequests.reportMilliseconds) { [weak self] in
                self?.report(to: isAnswered ? receivers : receivers.dropFirst() + [receivers[0]])
            }
        }
    }

    func stop() {
        isStopped = true
        search.take()?.cancel()
        reportLinks.take()?.close()
        for body in exchange(&delayed, with: []) { body() }
    }
}
