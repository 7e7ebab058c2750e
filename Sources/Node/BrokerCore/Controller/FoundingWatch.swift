internal import Base
internal import ClusterMetadata
internal import ClusterRules
internal import KafkaProtocol
internal import NodeLinks
internal import RaftController
internal import RecordFormat
internal import Settings
internal import Transport

/// Whether a node keeps the cluster ID with which it has started.
public enum ClusterChoice: Equatable, Sendable {
    case settled
    /// The node is empty, and has only derived its ID from `controller.quorum.voters`.
    case open
    /// A voter has the cluster with this ID. The node has left its quorum, and must start again with the ID.
    case join(String)
}

/// Compares this node's cluster with those of the controllers in its settings, while it is empty or its
/// quorum is incomplete (decision 0014). On the first lane.
///
/// | this node | the others | result |
/// | --- | --- | --- |
/// | empty | all empty, or most of them if `dmq.quorum.founding.wait.ms` is set | it may found a cluster |
/// | empty | one has data | it never founds one, and takes a voter's cluster ID if its own is derived |
/// | has data | one has another cluster | a finding; a new cluster without topics halts |
/// | has data | one has another leader and other voters | a finding |
/// | has data | most voters are empty | a finding |
/// | the only voter | all follow it | they become voters |
final class FoundingWatch {
    private let core: LaneCore
    private unowned let member: LocalQuorumMember
    /// What other nodes have last said, by node ID, and when that expires on the lane's clock.
    /// It has this node's voters of that moment, because only quorums of the same time can be compared.
    private var heard: [Int32: (standing: NodeStanding, expiry: UInt64, ownVoters: [Int32])] = [:]
    /// The last node that was seen with data. It is remembered, because its silence makes no cluster new.
    private var holder: NodeStanding?
    /// The controllers with a question in flight.
    private var asked: Set<Int32> = []
    /// Whether each controller has answered its last question.
    private var answers: [Int32: Bool] = [:]
    /// When a majority of empty voters stops waiting for the others.
    private var foundingTime: UInt64?
    /// When the lack of a leader or of a voter is no longer an ordinary election or restart.
    private var troubleTime: UInt64?
    /// The topics in a log that is not replayed for lack of a leader.
    private lazy var storedTopicCount = (try? controller.localMetadata()).map(Self.topicCount)
    private var loggedCode: Finding.Code?
    private var joinedClusterID: String?
    private var isStopped = false

    /// The pause between questions. That of an empty node is shorter than an election time-out.
    private static let pauseMilliseconds: (empty: Int64, usual: Int64) = (200, 1_000)
    private static let troubleMilliseconds: Int64 = 1_500
    /// An answer outlasts one question that times out.
    private static let memoryMilliseconds: Int64 = 5_000
    /// Bounds `heard` against senders that make node IDs up.
    private static let maximumNodeCount = 1_000

    init(_ member: LocalQuorumMember) {
        core = member.core
        self.member = member
    }

    private var controller: Controller { member.controller }
    private var listedVoters: [Int32] { core.configuration.voters.map(\.nodeID) }
    private var others: [NodeStanding] {
        heard.values.filter { $0.expiry > core.lane.now }.map { entry in
            var other = entry.standing
            if entry.ownVoters != controller.voterIDs { other.quorum = nil }
            return other
        }
    }
    private var isTroubled: Bool { troubleTime.map { core.lane.now >= $0 } ?? false }
    private var hasDerivedID: Bool { core.clusterID == core.configuration.derivedClusterID }

    var choice: ClusterChoice {
        if let joinedClusterID { return .join(joinedClusterID) }
        let isUntouched =
            !controller.hasData && controller.endOffset == .zero && controller.epoch.rawValue == 0
        return isUntouched && hasDerivedID && core.configuration.newClusterID == nil ? .open : .settled
    }

    /// Call it when the controller has started, before its first time-out.
    func begin() {
        if core.configuration.knownControllers.isEmpty, controller.isOnlyVoter { return }
        controller.mayFound = false
        tick()
    }

    func stop() { isStopped = true }

    // MARK: Questions and answers

    private func tick() {
        if isStopped { return }
        let following = controller.nodesHeard(within: .milliseconds(Self.troubleMilliseconds))
        let absent = Set(listedVoters + controller.voterIDs).subtracting(following).subtracting([core.nodeID])
        let lacksVoter = controller.isActive && !absent.isEmpty
        troubleTime =
            controller.hasLeader && !lacksVoter
            ? nil : troubleTime ?? core.lane.moment(afterMilliseconds: Self.troubleMilliseconds)
        // The founders were empty a moment ago. If they are killed now, they have not lost their volumes.
        if troubleTime == nil, controller.hasData { heard = heard.filter(\.value.standing.hasData) }
        let own = standing
        // A node that has lost its metadata cannot name an origin in Raft's requests, so it must not wait.
        let isUrgent = own.origin == nil && !own.hasLeader
        // The survivor of a recovery misses no voter, but another node may have been recovered too.
        let isSurvivor = controller.isOnlyVoter && QuorumRecovery.liesBetween(.zero, controller.endOffset)
        if isUrgent || isTroubled || isSurvivor || others.contains(where: own.isRival) { askAll(own) }
        // A voter that has founded a cluster of its own has no settings by which it would ask this one.
        for id in isTroubled && lacksVoter ? absent.subtracting(listedVoters).sorted() : [] {
            if let address = member.address(ofController: id) { ask(id, at: address, own) }
        }
        // A cluster whose ID derives from this list has had these voters, and has removed them on purpose.
        if controller.isOnlyVoter, !hasDerivedID { controller.admitListedVoters() }
        logProblem()
        let pause = isUrgent ? Self.pauseMilliseconds.empty : Self.pauseMilliseconds.usual
        core.lane.schedule(afterMilliseconds: pause) { [weak self] in self?.tick() }
    }

    private func askAll(_ own: NodeStanding) {
        for (number, known) in core.configuration.knownControllers.enumerated() {
            let id = known.nodeID ?? BrokerConfiguration.knownControllerID(number)
            ask(id, at: NodeAddress(host: known.address.host, port: known.address.port), own)
        }
    }

    private func ask(_ id: Int32, at address: NodeAddress, _ own: NodeStanding) {
        guard asked.insert(id).inserted else { return }
        StandingExchange.ask(id, at: address, own, core.peers) { [weak self] hasAnswered, other in
            guard let self, !isStopped else { return }
            asked.remove(id)
            answers[id] = hasAnswered
            if let other { remember(other) }
            decide()
        }
    }

    /// Answers another node's question.
    /// - Parameter addressee: the node for which it is meant; negative for any.
    func answer(_ other: NodeStanding, addressee: Int32) -> NodeStanding {
        if !isStopped, addressee < 0 || addressee == core.nodeID {
            remember(other)
            decide()
        }
        return standing
    }

    private func remember(_ other: NodeStanding) {
        if heard.count >= Self.maximumNodeCount { heard = heard.filter { $0.value.expiry > core.lane.now } }
        guard other.nodeID != core.nodeID, heard.count < Self.maximumNodeCount else { return }
        let expiry = core.lane.moment(afterMilliseconds: Self.memoryMilliseconds)
        heard[other.nodeID] = (other, expiry, controller.voterIDs)
        if other.hasData { holder = other }
    }

    private var standing: NodeStanding {
        var own = NodeStanding(nodeID: core.nodeID, clusterID: core.clusterID)
        own.hasData = controller.hasData
        own.hasLeader = controller.hasLeader
        own.hasNewDisk = controller.hasNewDisk
        own.origin = controller.origin
        guard own.origin != nil else { return own }
        let (others, voters) = (others, controller.voterIDs)
        if own.hasLeader, let leader = controller.leaderID, voters.contains(leader) {
            own.quorum = NodeStanding.WorkingQuorum(leaderID: leader, voters: voters)
            own.followers = controller.nodesHeard(within: .milliseconds(Self.troubleMilliseconds)).sorted()
        }
        // The stored high watermark may be old, and only a leader has the later records replayed.
        if own.hasLeader ? controller.hasReplayedLog : controller.committedOffset >= controller.endOffset {
            own.topicCount = Self.topicCount(controller.image)
        } else if !own.hasLeader, others.contains(where: own.isRival) {
            own.topicCount = storedTopicCount
        }
        if controller.kraftVersion == 0 {
            if controller.isActive { own.fixedVoters = voters }
        } else if !own.hasLeader, !own.hasNewDisk {
            let replaced = others.filter { !$0.hasData || $0.hasNewDisk || own.isRival(of: $0) }
            let lost = replaced.map(\.nodeID).filter(voters.contains)
            if lost.count * 2 >= voters.count { own.lostVoters = lost.sorted() }
        }
        return own
    }

    private static func topicCount(_ image: MetadataImage) -> Int {
        image.topics.count - InternalTopic.allCases.count { image.topics.id(named: $0.name) != nil }
    }

    // MARK: Decisions

    private func decide() {
        let (own, listed) = (standing, listedVoters)
        let holders = others.filter { $0.hasData && listed.contains($0.nodeID) }.sorted {
            $0.nodeID < $1.nodeID
        }
        if controller.kraftVersion == 0,
            let reason = holders.lazy.compactMap({ self.conflict(own, $0) }).first
        {
            return controller.halt(because: reason)
        }
        if own.hasData { return }
        controller.mayFound = holder == nil && !core.configuration.joinsCluster && hasWaitedForVoters()
        // If the voters disagree, only the operator can choose.
        guard choice == .open, answers.count == core.configuration.knownControllers.count,
            let first = holders.first, first.clusterID != own.clusterID,
            !holders.contains(where: first.isRival)
        else { return }
        core.logger.log(
            .info, "joining the cluster of another voter",
            [LogField("voter", first.nodeID), LogField("cluster", first.clusterID)])
        joinedClusterID = first.clusterID
        stop()
        // The log must stay empty until the directories have the new ID.
        controller.stop()
    }

    /// Why a node that has its voters only from the settings must halt beside `voter`; nil if it need not.
    private func conflict(_ own: NodeStanding, _ voter: NodeStanding) -> String? {
        if own.isRival(of: voter) {
            // Records that clients wrote from now on would have to be given up.
            guard controller.isActive, own.topicCount == 0, voter.topicCount ?? 0 > 0,
                voter.origin?.milliseconds ?? .max < own.origin?.milliseconds ?? 0
            else { return nil }
            return "this cluster is new and has no topics, and voter \(voter.nodeID) has an older one"
        }
        // Majorities of two different lists need not overlap.
        guard !voter.fixedVoters.isEmpty, !voter.fixedVoters.contains(core.nodeID),
            listedVoters.contains(core.nodeID)
        else { return nil }
        return MetadataLogError.fixedVoters(voter.fixedVoters, expected: listedVoters)
    }

    /// The voters of the settings that have not answered their last question.
    private var silentVoters: [Int32] {
        core.configuration.knownControllers.compactMap(\.nodeID).filter { answers[$0] != true }
    }

    private func hasWaitedForVoters() -> Bool {
        let silent = silentVoters
        if silent.isEmpty { return true }
        let wait = Int64(core.settings[BrokerSettings.foundingWaitMilliseconds])
        if wait < 0 || silent.count * 2 >= listedVoters.count {
            foundingTime = nil
            return false
        }
        let time = foundingTime ?? core.lane.moment(afterMilliseconds: wait)
        foundingTime = time
        return core.lane.now >= time
    }

    // MARK: Findings

    private var problem: Finding? {
        let own = standing
        if let finding = Finding.ofTwoClusters([own] + others) { return finding }
        guard isTroubled, !own.hasLeader, controller.failure == nil else { return nil }
        if let finding = Finding.ofLostVolumes([own] + others) { return finding }
        if !own.hasData { return holder.map { Finding.ofEmptyNode(own, beside: $0) } }
        let unlisted = controller.voterIDs.filter { !listedVoters.contains($0) }
        guard !listedVoters.isEmpty, !unlisted.isEmpty, unlisted.count * 2 >= controller.voterIDs.count else {
            return nil
        }
        return .ofUnlistedVoters(unlisted, node: core.nodeID)
    }

    var findings: [Finding] {
        let ids = controller.listedObservers
        let address = core.configuration.voters.first { $0.nodeID == ids.first }?.address.description
        return [problem ?? missingFounders, .ofListedObservers(ids, address: address), missingSettings]
            .compactMap(\.self)
    }

    /// A majority of empty voters runs, and waits for the others.
    private var missingFounders: Finding? {
        let silent = silentVoters
        guard isTroubled, !controller.hasData, !controller.hasLeader, !controller.mayFound, holder == nil,
            !core.configuration.joinsCluster, !silent.isEmpty, silent.count * 2 < listedVoters.count
        else { return nil }
        return .ofMissingFounders(silent.sorted())
    }

    /// The first node of a grown cluster knows the others only from its disk.
    private var missingSettings: Finding? {
        let voters = controller.voterIDs
        guard core.configuration.knownControllers.isEmpty, voters.contains(where: { $0 != core.nodeID })
        else {
            return nil
        }
        let addresses = voters.compactMap { member.address(ofController: $0)?.description }
        return .ofUnconfiguredVoters(node: core.nodeID, addresses: addresses)
    }

    private func logProblem() {
        let problem = problem
        defer { loggedCode = problem?.code }
        guard let problem, problem.code != loggedCode else { return }
        core.logger.log(
            .warn, "the voters do not form one quorum",
            [LogField("reason", problem.text), LogField("hint", problem.remedy)])
    }
}
