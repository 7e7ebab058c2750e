import SimulationSeeds
import Testing

@Suite("A generated operator")
struct OperatorSimulationTests {
    /// A run of so many seeds must reach all of `goals`.
    private static let longRun = 500
    /// Commands that must succeed, and findings that must be followed.
    private static let goals =
        GeneratedOperator.commands.map { $0.split(separator: " ").prefix(2).joined(separator: " ") } + [
            "quorum-awaited", "voters-lost-volumes", "node-stopped", "no-leader", "volume-missing", "restore",
            "a refused pruning",
        ]

    @Test("Commands name each loss and keep the majority, and health is well only if clients are served")
    func seeds() throws {
        let seeds = Seeds.range(debug: 2, release: 10)
        var counts: [String: Int] = [:]
        for seed in seeds {
            let run = try GeneratedOperator(seed: seed)
            if let failure = run.run() {
                // A seed that is replayed alone shows the logs of the nodes too.
                let lines = seeds.count == 1 ? run.simulation.trace.all : run.story
                Issue.record("seed \(seed): \(failure)\n\(lines.joined(separator: "\n"))")
            }
            for name in run.reached { counts[name, default: 0] += 1 }
        }
        print("reached:", counts.sorted { $0.key < $1.key }.map { "\($0) \($1)" }.joined(separator: ", "))
        guard seeds.count >= Self.longRun else { return }
        #expect(Self.goals.filter { counts[$0] == nil } == [])
        // The verdict on health is strictest in a cluster that is well again.
        #expect(counts["a good end", default: 0] > seeds.count / 2)
    }

    /// An operator who only applies files and makes backups, while nodes lose their retention setting.
    private static func withFiles(seed: UInt64) throws -> GeneratedOperator {
        let run = try GeneratedOperator(seed: seed)
        (run.faults, run.chosenCommands) = ([.missingSetting], ["apply", "backup"])
        return run
    }

    @Test("No record is lost to a file that is cut off, to a backup, or to a start without a setting")
    func files() throws {
        var reached: Set<String> = []
        let goals: Set<String> = ["apply", "a refused pruning", "backup", "restore"]
        for seed: UInt64 in 1...30 where seed <= 3 || !goals.isSubset(of: reached) {
            let run = try Self.withFiles(seed: seed)
            if let failure = run.run() {
                Issue.record("seed \(seed): \(failure)\n\(run.story.joined(separator: "\n"))")
                return
            }
            reached.formUnion(run.reached)
        }
        #expect(goals.subtracting(reached) == [])
    }

    @Test("A restore that drops a record is found")
    func plantedRestoreBug() throws {
        let miss = try Seeds.miss("lacks the records", in: 1...30 as ClosedRange<UInt64>) { seed in
            let run = try Self.withFiles(seed: seed)
            run.tamper = { words, outcome in
                guard words[0] == "consume", words[1].contains(RecordLedger.copySuffix) else { return }
                outcome.output = outcome.lines.dropFirst().joined(separator: "\n")
            }
            return run.run()
        }
        #expect(miss == nil)
    }

    @Test("A seed repeats its run")
    func replay() throws {
        let runs = try (0..<2).map { _ in try GeneratedOperator(seed: Seeds.first) }
        for run in runs { _ = run.run() }
        let difference = zip(runs[0].simulation.trace.all, runs[1].simulation.trace.all).first { $0 != $1 }
        #expect(difference?.0 == difference?.1)
    }

    enum Bug: CaseIterable { case healthIsAlwaysWell, discardIsSilent, commandStopsVoters }

    @Test("Planted bugs are found", arguments: Bug.allCases)
    func plantedBug(_ bug: Bug) throws {
        let symptom = bug == .commandStopsVoters ? "has taken the majority away" : "all is well, but"
        let miss = try Seeds.miss(symptom, in: 1...30 as ClosedRange<UInt64>) { seed in
            let run = try GeneratedOperator(seed: seed)
            if bug == .discardIsSilent { run.faults = [.emptyDisk] }
            run.tamper = { [simulation = run.simulation] words, outcome in
                switch bug {
                case .healthIsAlwaysWell: if words.contains("health") { outcome.status = 0 }
                case .discardIsSilent: if words.contains("discard") { outcome.output = "" }
                case .commandStopsVoters:
                    guard words[0] == "broker" else { return }
                    for server in simulation.servers.prefix(2) { MachineRoom(simulation).stop(server) }
                }
            }
            return run.run()
        }
        #expect(miss == nil)
    }
}
