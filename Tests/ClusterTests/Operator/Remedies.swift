import Base
import TextFormats

/// What an operator does about a finding: the commands that health and `dmq runbook` print, and the runbook's
/// steps on the machines. The remedies use no backups.
final class Remedies {
    private let judge: OperatorJudge
    private let typist: Typist
    private var room: MachineRoom { judge.room }

    init(_ judge: OperatorJudge, _ typist: Typist) { (self.judge, self.typist) = (judge, typist) }

    /// Whether the operator takes what is away for gone. It may still return.
    private func givesUp() -> Bool { !typist.makesMistakes || room.draw(1...3) > 1 }

    func follow(_ problem: HealthReport.Problem) {
        room.note("follows \(problem.code)")
        judge.reached.insert(problem.code)
        let named = room.present.filter { problem.nodes.contains($0.id) }
        switch problem.code {
        // The operator knows which disks are lost, and so which history is the first.
        case "voters-outdated" where room.hasLastMetadata(named): recoverQuorum()
        case "two-clusters", "voters-outdated":
            judge.giveUp(named)
            for server in named { room.stop(server) }
            for server in named { room.empty(server) }
            if problem.code == "two-clusters", problem.text.contains("recover-quorum") { recoverQuorum() }
            for server in named { room.start(server) }
        case _ where HealthReport.quorumCodes.contains(problem.code):
            if !startAll(), givesUp(), staysWithoutQuorum() { recoverQuorum() }
        case "balancer-blocked" where problem.text.contains("end a drain"):
            if !startAll() { run(room.servers.map { ["broker", "uncordon", "\($0.id)"] }) }
        case "network-cut": room.repairNetwork()
        case "volume-missing" where room.draw(1...4) > 1 && room.attachVolumes(): return
        case "records-truncated", "node-halted":
            restoreAndDiscard(problem)
            for server in room.running where problem.names(server.id) {
                room.stop(server)
                room.start(server)
            }
        case _ where problem.text.contains("dmq set-aside"): restoreAndDiscard(problem)
        default:
            guard !startAll(), givesUp() else { return }
            run(Typist.commands(in: problem.text))
            // The guide's steps that remove a node.
            for id in problem.nodes where !named.contains(where: { $0.id == id }) {
                run([["cluster", "remove-controller", "\(id)"], ["broker", "unregister", "\(id)"]])
            }
        }
    }

    /// - Returns: whether any node was stopped.
    @discardableResult
    private func startAll() -> Bool { !room.present.filter { room.start($0) }.isEmpty }

    private func run(_ commands: [[String]], topic: String? = nil) {
        for words in commands {
            if let filled = typist.fill(words, topic: topic) { judge.runAndConsent(typist.type(filled)) }
        }
    }

    /// The other entries about lost records lead to this one.
    private func restoreAndDiscard(_ problem: HealthReport.Problem) {
        let steps = Typist.commands(in: judge.ask(["runbook", "records-set-aside"]).output)
        let losses = judge.ask(["set-aside", "list", "--json"]).rows.filter { $0["isLoss"]?.boolean == true }
        let named = RecordLedger.topicNames.filter { problem.text.contains("\($0)-") }
        for topic in Set(named + losses.compactMap { $0["topic"]?.text }).sorted() {
            // The judge reads the restored records in any case.
            let own = steps.filter { $0[1] == "discard" || $0[1] == "restore" && !topic.hasPrefix("dmq-") }
            run(own, topic: topic)
        }
    }

    // MARK: The quorum

    /// An election takes seconds.
    private func staysWithoutQuorum() -> Bool {
        room.rest()
        return judge.ask(["cluster", "quorum"]).status != 0
    }

    /// The steps of the guide for lost volumes.
    private func recoverQuorum() {
        let voters = room.voters
        for server in room.present { room.stop(server) }
        var survivors: [(server: SimulatedServer, rank: [Int64])] = []
        for server in room.present {
            guard let found = judge.run(["cluster", "recover-quorum", "--dry-run"], on: server).rows.first,
                found["voters"]?.array?.compactMap(\.integer).contains(Int64(server.id)) == true,
                found["topics"]?.integer != 0
            else { continue }
            survivors.append((server, ["epoch", "endOffset", "replicas"].map { found[$0]?.integer ?? 0 }))
        }
        if let best = survivors.max(by: { $0.rank.lexicographicallyPrecedes($1.rank) })?.server {
            let typed = typist.type(["\(best.id)"])
            let chosen = survivors.first { ["\($0.server.id)"] == typed }?.server ?? best
            judge.run(["cluster", "recover-quorum"], on: chosen)
            room.start(chosen)
            room.pause(500...3000)
            startAll()
            let former = room.running.filter { $0 !== chosen && voters.contains($0.id) }
            run(former.map { ["cluster", "add-controller", "\($0.id)"] })
        }
        startAll()
    }
}
