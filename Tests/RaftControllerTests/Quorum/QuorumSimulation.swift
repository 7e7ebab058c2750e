import Base
import ClusterMetadata
import RecordFormat
import SimulationKit
import Testing

@testable import LogStorage
@testable import RaftController

/// Controllers of several nodes, each on a disk of its own, over a network that loses, doubles, delays and
/// reorders messages and falls apart; nodes that lose their power, are killed and stand still; clients that
/// make and delete topics and take producer IDs; an operator who changes the voters. All of it comes from one
/// seed. After each turn everything is checked that must hold (`QuorumChecker`).
final class QuorumSimulation {
    let seed: UInt64
    let clock = SimulatedClock()
    let sink = RecordingLogSink()
    var generator: SeededGenerator
    private(set) var nodes: [QuorumNode] = []
    let voters: [KRaftVoter]
    let snapshotByteCount: Int64
    private var underWay = DeadlineQueue<Packet>()
    /// Pairs between which nothing gets through, in this direction.
    private var blocked: Set<[Int32]> = []
    /// A node that is isolated from the network in both directions, even while `isCalm` is set.
    var cutOff: Int32?
    /// How rare faults are: 1 to 4.
    private let mildness: UInt64
    /// No faults any more.
    var isCalm = false
    /// A node that often starts with an empty disk or its previous one. No operator acts then.
    var diskVictim: Int32?
    /// No operator changes the voters or their addresses.
    var keepsVoters = false
    private var hasOperator: Bool { diskVictim == nil && !keepsVoters }
    /// With half of the seeds it is so small that faults meet commands and records that wait for their turn.
    lazy var itemsPerTurn = seed % 2 == 0 ? 3 : 1000
    /// The metadata are too large for small segments, and for a comparison after each step.
    var isLarge = false
    /// Wraps all work of a node, to measure it.
    var measure: (QuorumNode, () throws -> Void) throws -> Void = { try $1() }
    var checker = QuorumChecker()
    let clients: QuorumClients
    /// Optional simulated clients of sessions, leases and keys.
    var users: CoordinationUsers?
    private(set) var crashCount = 0
    private(set) var partitionCount = 0
    /// Changes of the voters that were answered.
    let voterChanges = Box(0)

    static func directory(_ id: Int32) -> DirectoryID { DirectoryID(UniqueID(high: 500, low: UInt64(id))) }

    /// - Parameters:
    ///   - voterCount: their IDs begin at 1.
    ///   - observerCount: nodes that follow and do not vote; their IDs come after.
    ///   - snapshotByteCount: log bytes between snapshots; small, so that a lagging node needs a snapshot.
    ///   - knowsDisks: if false, the voters are configured by node ID only (kraft.version 0).
    init(
        seed: UInt64, voterCount: Int32 = 3, observerCount: Int32 = 0, snapshotByteCount: Int64 = 3000,
        knowsDisks: Bool = true
    ) {
        self.seed = seed
        generator = SeededGenerator(seed: seed)
        clients = QuorumClients(seed: seed)
        mildness = 1 + seed % 4
        self.snapshotByteCount = snapshotByteCount
        voters = (1...voterCount).map { id in
            var voter = Self.voter(id)
            if !knowsDisks { voter.directoryID = .unassigned }
            return voter
        }
        for id in 1...(voterCount + observerCount) {
            nodes.append(QuorumNode(id, self, seed: seed << 8 + UInt64(id)))
        }
    }

    static func voter(_ id: Int32, port: UInt16? = nil) -> KRaftVoter {
        KRaftVoter(
            id: id, directoryID: directory(id),
            endpoints: [.init(name: "CONTROLLER", host: "localhost", port: port ?? UInt16(9000 + id))],
            supportedVersions: 0...1)
    }

    func happens(_ numerator: UInt64, in denominator: UInt64) -> Bool {
        !isCalm && generator.chance(numerator, in: denominator)
    }

    var now: UInt64 { clock.monotonicNanoseconds() }
    private var milliseconds: Int64 { Int64(now / 1_000_000) }
    private func later(_ limitMilliseconds: UInt64) -> UInt64 {
        now + generator.next() % (limitMilliseconds * 1_000_000)
    }

    var active: QuorumNode? { nodes.first { $0.process?.controller.isActive == true } }

    // MARK: Network

    func carry(_ message: Packet) {
        if let cutOff, message.sender == cutOff || message.receiver == cutOff { return }
        if happens(1, in: 20) || blocked.contains([message.sender, message.receiver]) { return }
        for _ in 0..<(happens(1, in: 20) ? 2 : 1) {
            let delay = happens(1, in: 15) ? generator.next() % 400 : generator.next() % 3
            underWay.add(message, at: milliseconds + Int64(delay))
        }
    }

    private func deliver() throws {
        var held: [Packet] = []
        while let (message, _) = underWay.takeDue(milliseconds) {
            guard let node = nodes.first(where: { $0.id == message.receiver }) else { continue }
            if node.isKilled, message.isRequest {
                try nodes.first { $0.id == message.sender }?.refused(message)
            }
            if node.process == nil { continue }
            if node.pausedUntil > now {
                held.append(message)
            } else {
                try measure(node) { try node.receive(message) }
            }
        }
        for message in held { underWay.add(message, at: milliseconds + 1) }
    }

    private func fallApart() {
        partitionCount += 1
        blocked = []
        let ids = nodes.map(\.id)
        let victim = ids[Int(generator.next() % UInt64(ids.count))]
        switch generator.next() % 4 {
        case 0:
            for other in ids where other != victim {
                blocked.formUnion([[victim, other], [other, victim]])
            }
        case 1: for other in ids where other != victim { blocked.insert([victim, other]) }
        case 2: for other in ids where other != victim { blocked.insert([other, victim]) }
        default:
            // Two halves that only the victim hears both of.
            for one in ids where one != victim {
                for other in ids where other != victim && (one + other) % 2 == 1 {
                    blocked.insert([one, other])
                }
            }
        }
    }

    /// An operator makes a node a voter, or has one vote no more.
    private func changeVoters() {
        guard let controller = active?.process?.controller, let voters = controller.quorumReport?.voters
        else { return }
        let others = nodes.map(\.id).filter { id in !voters.contains { $0.id == id } }
        let change: QuorumChange
        if let new = others.randomElement(using: &generator), generator.chance(1, in: 2) {
            change = .add(Self.voter(new, port: nodes.first { $0.id == new }?.port))
        } else if let voter = voters.randomElement(using: &generator), let directory = voter.directoryID {
            change = .remove(id: voter.id, directoryID: directory)
        } else {
            return
        }
        controller.submit(change, within: Int64(generator.next() % 2000)) { [voterChanges] in
            if $0 == nil { voterChanges.value += 1 }
        }
    }

    /// Whether the node may change its address: all other nodes agree on the voters and their addresses,
    /// there is another voter, and no voter change is pending. Otherwise the nodes could lose each other: if
    /// all move at once, if the only voter moves, or if the node does not know yet that it is a voter and
    /// must announce its address.
    private func canMove(_ node: QuorumNode) -> Bool {
        if node.lastVoters == [node.id] { return false }
        return nodes.allSatisfy { other in
            if other.id == node.id { return true }
            guard let controller = other.process?.controller, controller.voterRequests.isEmpty else {
                return false
            }
            let known = controller.voterEndpoints
            let isAgreed = Set(known.keys) == Set(node.lastVoters)
            guard isAgreed, known.keys.contains(where: { $0 != node.id }) else { return false }
            return nodes.allSatisfy { one in known[one.id].map { $0.first?.port == one.port } ?? true }
        }
    }

    // MARK: Time

    /// Advances all nodes and the network by at least one millisecond.
    func step() throws {
        clock.advance(milliseconds: 1)
        try deliver()
        if happens(1, in: 700 * mildness) { fallApart() }
        if isCalm || generator.chance(1, in: 400) { blocked = [] }
        if hasOperator, happens(1, in: 250) { changeVoters() }
        for node in nodes where node.pausedUntil <= now { try measure(node) { try step(node) } }
        try checker.check(self)
    }

    private func step(_ node: QuorumNode) throws {
        guard let process = node.process else {
            if now >= node.restartAt {
                if hasOperator, happens(1, in: 8), canMove(node) { node.port += 10 }
                if diskVictim == node.id, happens(1, in: 2) {
                    if happens(1, in: 2) { node.replaceDisk() } else { node.restoreDisk() }
                }
                try node.start()
            }
            return
        }
        if let deadline = process.controller.nextDeadlineNanoseconds, now >= deadline {
            process.controller.tick()
        }
        if process.controller.isActive {
            clients.use(process, checker: checker.promises)
            users?.use(process.controller, onlyReading: node.id == cutOff)
        }
        if !node.isStuck, isCalm || generator.next() % node.slowness == 0 {
            if generator.chance(1, in: 3) { process.lane.flush() }
            for _ in 0..<Int.random(in: 0...3, using: &generator) { process.queue.step() }
        }
        if generator.chance(1, in: 60) { process.controller.maintain() }
        if isCalm { return }
        if generator.chance(1, in: 2000 * mildness) { node.slowness = node.slowness == 1 ? 10 : 1 }
        if generator.chance(1, in: 1500 * mildness) { node.pausedUntil = later(1500) }
        if generator.chance(1, in: 1000 * mildness) {
            crashCount += 1
            if generator.chance(1, in: 3) { node.kill() } else { node.crash() }
            node.restartAt = generator.chance(1, in: 5) ? later(8000) : later(800)
        }
    }

    func run(_ count: Int) throws {
        for _ in 0..<count { try step() }
    }

    /// Runs until `condition` holds.
    /// - Returns: how many milliseconds that took.
    @discardableResult
    func run(atMost limit: Int, until condition: () -> Bool) throws -> Int {
        let begin = milliseconds
        var left = limit
        while !condition() {
            try #require(left > 0, "seed \(seed): what was waited for does not come; \(situation)")
            left -= 1
            try step()
        }
        return Int(milliseconds - begin)
    }

    /// Describes each node's address and the voter addresses that it knows, for failure messages.
    private var situation: String {
        nodes.map { node in
            let known = (node.process?.controller.voterEndpoints ?? [:]).sorted { $0.key < $1.key }
                .map { "\($0.key) at \($0.value.first?.port ?? 0)" }.joined(separator: ", ")
            let end = node.process?.controller.endOffset ?? .zero
            return "\(node.id) at \(node.port) up to \(end) knows \(known)"
        }.joined(separator: "; ")
    }

    /// Ends all faults and runs until there is a stable active controller and all nodes have caught up.
    func settle() throws {
        isCalm = true
        for node in nodes {
            node.restartAt = 0
            node.pausedUntil = 0
        }
        try run(atMost: 10_000) { active != nil }
        let before = checker.promises.value.answeredCount
        try run(atMost: 10_000) { checker.promises.value.answeredCount > before + 20 }
        clients.isResting = true
        users?.isResting = true
        var quiet = 0
        try run(atMost: 10_000) {
            let controllers = nodes.compactMap { $0.process?.controller }
            let isEven =
                Set(controllers.map(\.committedOffset)).count == 1 && controllers.count == nodes.count
            quiet = controllers.count { $0.isActive } == 1 && isEven ? quiet + 1 : 0
            return quiet > 300
        }
        let report = try #require(active?.process?.controller.quorumReport)
        #expect(
            report.voters.allSatisfy { $0.directoryID != nil },
            "seed \(seed): the disks of the voters are not known in the end: \(report.voters)")
        for node in nodes {
            let controller = try #require(node.process?.controller)
            checker.promises.value.check(
                controller.image, at: controller.committedOffset, "seed \(seed), node \(node.id), in the end")
            try node.scrub()
        }
        #expect(sink.lines(containing: "metadata log damaged") == [], "seed \(seed): crashes are no damage")
    }
}
