import Base
import RecordFormat

/// An operator who runs the real commands and the runbook's steps in an order that follows from a seed, among
/// faults and with wrong arguments. `OperatorJudge` says what must hold.
///
/// A seed has only some of the faults and commands, so that the same ones meet again and again.
/// In the end all that was away returns, and the operator follows health without mistakes.
final class GeneratedOperator {
    let simulation: ClusterSimulation
    var faults: [MachineRoom.Fault]
    /// Nil: the seed chooses among `commands`.
    var chosenCommands: [String]?
    /// See `OperatorJudge`.
    private(set) var reached: Set<String> = []
    var tamper: ([String], inout SimulatedShell.Outcome) -> Void = { _, _ in }
    /// The deleted topics, which the operator soon wants back.
    private var regretted: [String] = []

    private static let stepCount = 12
    private static let lastRoundCount = 8

    /// What the operator does without being told to. Each word in capitals gets any value.
    static let commands = [
        "cluster remove-controller ID", "cluster add-controller ID", "cluster recover-quorum",
        "cluster scrub",
        "broker replace ID ID", "broker drain ID", "broker uncordon ID", "broker unregister ID",
        "set-aside restore TOPIC --to TOPIC-restored", "set-aside discard TOPIC --execute",
        "topic trim TOPIC:PARTITION --before-offset OFFSET", "topic delete TOPIC", "topic undelete TOPIC",
        "topic elect-leaders TOPIC", "topic alter TOPIC --replicas ID", "apply", "backup",
    ]

    init(seed: UInt64) throws {
        let simulation = try ClusterSimulation(seed: seed, faults: [], laneCount: seed % 4 == 0 ? 2 : 1)
        self.simulation = simulation
        faults = Array(MachineRoom.Fault.allCases.shuffled(using: &simulation.random).prefix(2))
        simulation.planner.levels = .defaults
        simulation.planner.directoryPaths = MachineRoom.volumes
        (simulation.checksLogs, simulation.mayLoseMetadata) = (false, true)
        // A fourth node is added as the guide says, so it can become a voter.
        let addresses = simulation.servers.prefix(3).map { "\($0.address)" }.joined(separator: ",")
        simulation.servers.dropFirst(3).first?.settingChanges = [
            "controller.quorum.voters": "", "controller.quorum.bootstrap.servers": addresses,
        ]
        simulation.settingChanges.updateValue(nil, forKey: MachineRoom.retention)
        for server in simulation.servers { server.settingChanges[MachineRoom.retention] = "-1" }
        let hasBalancer = simulation.random.chance(1, in: 2)
        simulation.ownSettings = { _ in
            [
                "process.roles": "broker,controller", "dmq.balancer.enable": "\(hasBalancer)",
                "dmq.balancer.delay.ms": "300", "dmq.replica.comparison.timeout.ms": "1500",
                "dmq.open.segments.max": "0", "dmq.scrub.interval.ms": "0",
                // A run is long and mostly idle, so periodic work would be most of its cost.
                "log.cleaner.backoff.ms": "60000", "log.flush.offset.checkpoint.interval.ms": "60000",
                "log.retention.check.interval.ms": "60000", "dmq.disk.timeout.ms": "10000",
                "transaction.abort.timed.out.transaction.cleanup.interval.ms": "60000",
            ]
        }
    }

    /// The operator's part of the trace.
    var story: [String] { simulation.trace.all.filter { $0.contains(" ms: operator: ") } }

    /// - Returns: what was found wrong.
    func run() -> String? {
        simulation.run(script: {
            let client = try SimulatedClient(150, simulation)
            simulation.visitor = client
            let judge = OperatorJudge(MachineRoom(simulation), client)
            judge.tamper = tamper
            defer { reached = judge.reached }
            let typist = Typist(judge.room)
            let files = try FileCommands(judge)
            defer { files.removeFiles() }
            begin(judge)
            operate(judge, typist, files)
            if simulation.failure == nil { end(judge, typist) }
            if simulation.failure == nil { files.restore() }
        })
    }

    private func begin(_ judge: OperatorJudge) {
        simulation.expect({ "the nodes serve" }) {
            simulation.metadata.brokers.sorted.count { !$0.isFenced } == simulation.servers.count
        }
        for (topic, options) in RecordLedger.topics {
            let outcome = judge.ask(Self.words("topic create \(topic) \(options)"))
            if outcome.status != 0 { simulation.fail("\(topic) is not created: \(outcome.errors)") }
        }
        judge.ledger.keepWriting()
        simulation.run(milliseconds: 1500)
    }

    private func operate(_ judge: OperatorJudge, _ typist: Typist, _ files: FileCommands) {
        let (room, remedies) = (judge.room, Remedies(judge, typist))
        let commands =
            chosenCommands
            ?? Array(Self.commands.shuffled(using: &simulation.random).prefix(room.draw(2...6)))
        for step in 1...Self.stepCount where simulation.failure == nil {
            room.beginStep(step)
            if room.draw(1...2) == 1, let topic = regretted.popLast() {
                judge.run(typist.type(["topic", "undelete", topic]))
            }
            switch step == 1 ? 1 : room.draw(1...10) {
            case 1...2: room.cause(faults[room.draw(0...faults.count - 1)])
            case 3...5: improvise(commands[room.draw(0...commands.count - 1)], judge, typist, files)
            default:
                let report = judge.examine()
                let all = report.problems + report.advice
                if all.isEmpty { room.cause(faults[room.draw(0...faults.count - 1)]) }
                guard let worst = all.first else { break }
                remedies.follow(room.draw(1...3) > 1 ? worst : all[room.draw(0...all.count - 1)])
            }
            room.pause(100...1500)
        }
    }

    private func improvise(_ command: String, _ judge: OperatorJudge, _ typist: Typist, _ files: FileCommands)
    {
        let room = judge.room
        if command == "backup" { return files.backUpOrRestore() }
        if command == "cluster recover-quorum" {
            let stopped = room.present.filter { $0.node == nil }
            guard let server = stopped.randomElement(using: &simulation.random) else { return }
            judge.run(Self.words(command), on: server)
            return
        }
        guard let record = judge.ledger.owed.randomElement(using: &simulation.random) else { return }
        if command == "apply" { return files.apply(omitting: record.partition.topic) }
        let words = Self.words(command).map { word -> String in
            switch word {
            case "ID": "\(room.draw(1...room.servers.count))"
            case "OFFSET": "\(record.offset)"
            case "TOPIC:PARTITION": "\(record.partition.topic):\(record.partition.partition)"
            default: word.hasPrefix("TOPIC") ? record.partition.topic + String(word.dropFirst(5)) : word
            }
        }
        // The judge of the majority could not tell a crash from the effect of a command.
        if ["topic", "set-aside"].contains(words[0]), room.draw(1...6) == 1,
            let server = room.running.randomElement(using: &simulation.random)
        {
            simulation.schedule(after: UInt64(room.draw(0...10)) * FaultPlanner.millisecond) {
                room.crash(server)
            }
        }
        let typed = typist.type(words)
        if judge.runAndConsent(typed).status == 0, typed[1] == "delete" { regretted.append(typed[2]) }
    }

    private func end(_ judge: OperatorJudge, _ typist: Typist) {
        let (room, remedies) = (judge.room, Remedies(judge, typist))
        room.note("all that was away returns")
        typist.makesMistakes = false
        room.beginStep(.max)
        for server in room.servers { room.start(server) }
        for round in 0..<Self.lastRoundCount where simulation.failure == nil {
            room.rest()
            let report = judge.examine()
            if report.isWell {
                judge.reached.insert("a good end")
                return
            }
            // The remedy of the worst problem may depend on that of another.
            if !report.problems.isEmpty { remedies.follow(report.problems[round % report.problems.count]) }
            room.pause(500...1000)
        }
        judge.checkEnd()
    }

    private static func words(_ command: String) -> [String] {
        command.split(separator: " ").map(String.init)
    }
}
