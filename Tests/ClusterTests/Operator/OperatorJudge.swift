import Base
import Foundation
import RecordFormat
import SystemIO
import TextFormats

/// Runs the operator's commands, and compares what they say with what clients can do:
///
/// - An acknowledged record stays readable until a command names its loss. Meanwhile health must report it.
/// - If health says that all is well, clients can write to all partitions and read all that is owed.
/// - No command takes the majority of the quorum away.
///
/// | command | names the loss of |
/// | --- | --- |
/// | `topic trim` | the offsets that it prints, or those that it was given if it fails |
/// | `topic delete` | the topic, until `topic undelete` succeeds |
/// | `apply --yes` | the topics that its plan deletes, in the same way |
/// | `topic elect-leaders --unclean` | what the partitions that it prints lack |
/// | `set-aside restore` | nothing, but records in its target count as readable |
/// | `set-aside discard --execute` | what a partition with a listed loss lacks |
/// | `cluster recover-quorum` | the records that no disk has |
///
/// If `discard` removes the last copy of a record, a listed loss must have that record's offset.
final class OperatorJudge {
    typealias Outcome = SimulatedShell.Outcome

    let room: MachineRoom
    let ledger: RecordLedger
    /// A real folder for `FileCommands`.
    let folder = NSTemporaryDirectory() + "dmq-operator-\(UUID())"
    private let shell: SimulatedShell
    private var deletedTopics: Set<String> = []
    private var everDeletedTopics: Set<String> = []
    /// What the run has reached, such as the commands that have succeeded.
    var reached: Set<String> = []
    /// Changes the outcome of a command, to plant a bug.
    var tamper: ([String], inout Outcome) -> Void = { _, _ in }

    private var simulation: ClusterSimulation { room.simulation }

    init(_ room: MachineRoom, _ client: SimulatedClient) {
        self.room = room
        ledger = RecordLedger(client)
        shell = SimulatedShell(client.process)
    }

    // MARK: Commands

    /// Runs a command that the judges need not know of.
    /// - Parameter server: the stopped node whose settings and disk the command gets.
    @discardableResult
    func ask(_ words: [String], on server: SimulatedServer? = nil) -> Outcome {
        guard simulation.failure == nil else { return Outcome() }
        var arguments = words
        if let server {
            let paths = (server.directoryPaths ?? MachineRoom.volumes).joined(separator: ",")
            let settings = simulation.settings(of: server.id).map { "\($0.key)=\($0.value)" }
            arguments += (settings + ["log.dirs=\(paths)"]).flatMap { ["--set", $0] }
            arguments += ["--ignore-environment", "--timeout", "1s"]
        } else if words[0] != "runbook" {
            let known = room.running.isEmpty ? room.servers : room.running
            arguments += ["-b", known.map { "\($0.address)" }.joined(separator: ",")]
            // Health gives each of its steps only a part of the time.
            arguments += ["--timeout", words.contains("health") ? "9s" : "3s"]
        }
        note("$ dmq \(words.joined(separator: " "))\(server.map { " on node \($0.id)" } ?? "")")
        var outcome = shell.run(arguments, on: server)
        tamper(words, &outcome)
        let shown = ["consume", "runbook"].contains(words[0]) ? "" : outcome.output
        for line in (shown + outcome.errors).split(separator: "\n") { note("  \(line)") }
        if outcome.status != 0 { room.note("  status \(outcome.status ?? -1)") }
        return outcome
    }

    /// The folder's name differs between two runs of a seed, and their traces must not.
    private func note(_ text: String) { room.note(text.replacing(folder, with: ".")) }

    /// Runs a command, and again with `--yes` if the command asks for that.
    @discardableResult
    func runAndConsent(_ words: [String]) -> Outcome {
        let outcome = run(words)
        return outcome.needsConsent ? run(words + ["--yes"]) : outcome
    }

    /// Runs a command, and takes note of the losses that it names.
    @discardableResult
    func run(_ words: [String], on server: SimulatedServer? = nil) -> Outcome {
        let name = words[0] == "consume" ? words[0] : words.prefix(2).joined(separator: " ")
        let isDryRun = words.contains("--dry-run")
        let changesNodes = !isDryRun && ["cluster", "broker"].contains(words[0])
        if changesNodes { room.rest() }
        let hadMajority = changesNodes && room.hasMajority()
        let discards = name == "set-aside discard" && words.contains("--execute")
        let stored = discards ? RecordLedger.stored(on: room.servers, includesJournals: false) : []
        let outcome = ask(words + ["--json"], on: server)
        if outcome.status == 0, !isDryRun { reached.insert(name) }
        if hadMajority {
            simulation.run(milliseconds: 6000) { room.hasMajority() }
            if !room.hasMajority() { simulation.fail("dmq \(name) has taken the majority away") }
        }
        if discards { takeDiscard(outcome, storedBefore: stored) }
        if !isDryRun { takeLosses(name, words, outcome) }
        return outcome
    }

    private func takeLosses(_ name: String, _ words: [String], _ outcome: Outcome) {
        switch name {
        case "topic trim":
            for row in outcome.rows {
                let (from, to) = (row["from"]?.integer ?? 0, row["to"]?.integer ?? 0)
                ledger.release { $0.partition == row.partition && $0.offset >= from && $0.offset < to }
            }
            guard outcome.status != 0, let end = words.last.flatMap({ Int64($0) }) else { return }
            ledger.release {
                "\($0.partition.topic):\($0.partition.partition)" == words[2] && $0.offset < end
            }
        case "topic delete": noteDeletion(of: words[2])
        case "topic undelete" where outcome.status == 0: deletedTopics.remove(words[2])
        case "topic elect-leaders" where words.contains("--unclean"):
            acceptLosses(in: outcome.rows.compactMap(\.partition))
        case "set-aside restore":
            guard let place = words.firstIndex(of: "--to"), !outcome.rows.isEmpty else { return }
            let restored = read(words[place + 1]).numbers
            ledger.release { restored.contains($0.number) }
        case "cluster recover-quorum" where outcome.status == 0:
            let stored = RecordLedger.stored(on: room.servers, includesJournals: true)
            ledger.release { !stored.contains($0.number) }
            // It also says that later changes of topics may be lost.
            deletedTopics = everDeletedTopics
        default: return
        }
    }

    func noteDeletion(of topic: String) {
        deletedTopics.insert(topic)
        everDeletedTopics.insert(topic)
    }

    private func takeDiscard(_ outcome: Outcome, storedBefore: Set<Int>) {
        simulation.run(milliseconds: 100)
        let removed = storedBefore.subtracting(RecordLedger.stored(on: room.servers, includesJournals: false))
        let losses = outcome.rows.filter { $0["isLoss"]?.boolean == true }
        ledger.change { entry in
            guard removed.contains(entry.number) else { return }
            let isNamed = losses.contains { (row: OrderedJSON) -> Bool in
                let (start, end) = (row["startOffset"]?.integer ?? 0, row["endOffset"]?.integer ?? 0)
                return row.partition == entry.partition && start <= entry.offset && entry.offset < end
            }
            if !isNamed { entry.remover = "dmq set-aside discard" }
        }
        // The loss of a journal or of the quorum is listed as a topic, and may concern any partition.
        let concernsAll = losses.contains { $0["topic"]?.text?.hasPrefix("dmq-") == true }
        acceptLosses(in: concernsAll ? ledger.owed.map(\.partition) : losses.compactMap(\.partition))
    }

    private func acceptLosses(in partitions: [TopicPartition]) {
        ledger.change { if partitions.contains($0.partition) { $0.mayBeLost = true } }
        let open = Set(ledger.owed.filter { $0.mayBeLost || $0.remover != nil }.map(\.partition.topic))
        for topic in keptTopics where open.contains(topic) { _ = missing(of: topic) }
    }

    /// The operator moves the directories of these nodes aside, which health has said to give up.
    func giveUp(_ servers: [SimulatedServer]) {
        let aside = RecordLedger.stored(on: servers, includesJournals: true)
        ledger.change { if aside.contains($0.number) { $0.mayBeLost = true } }
    }

    // MARK: Clients

    var keptTopics: [String] { RecordLedger.topicNames.filter { !deletedTopics.contains($0) } }

    func read(_ topic: String) -> (numbers: Set<Int>, isWhole: Bool) {
        let outcome = ask(["consume", topic, "--exit", "--format", "%k\\n"])
        return (Set(outcome.lines.compactMap { Int($0) }), outcome.status == 0)
    }

    private func missing(of topic: String) -> [RecordLedger.Entry] {
        let expected = Set(ledger.owed.map(\.number))
        let (found, isWhole) = read(topic)
        if isWhole { return ledger.compare(found, of: topic, expected: expected) }
        return ledger.owed.filter {
            $0.partition.topic == topic && expected.contains($0.number) && !found.contains($0.number)
        }
    }

    private func describe(_ missing: [RecordLedger.Entry]) -> String {
        let removed = missing.filter { $0.remover != nil }
        guard let remover = removed.first?.remover else { return "clients cannot read \(missing.summary)" }
        return "\(remover) has removed the last copy of \(removed.summary), and named no such loss"
    }

    private func troubleOfClients() -> String? {
        var partitions: [TopicPartition] = []
        for row in ask(["topic", "list", "--json"]).rows {
            guard let topic = row["topic"]?.text, RecordLedger.topicNames.contains(topic) else { continue }
            let count = Int32(row["partitions"]?.integer ?? 0)
            partitions += (0..<count).map { TopicPartition(topic: topic, partition: $0) }
        }
        let refusing = ledger.refusing(among: partitions)
        if !refusing.isEmpty { return "clients cannot write to \(refusing)" }
        let unread = keptTopics.flatMap { missing(of: $0) }
        return unread.isEmpty ? nil : describe(unread)
    }

    // MARK: Health

    private func askHealth() -> HealthReport { HealthReport(ask(["cluster", "health", "--json"])) }

    /// Asks for health, and checks a good verdict. A fault may have begun since, so it is asked once more.
    func examine() -> HealthReport {
        let report = askHealth()
        guard report.isWell else { return report }
        if let trouble = troubleOfClients() {
            let later = askHealth()
            if later.isWell { simulation.fail("health says that all is well, but \(trouble)") }
            return later
        }
        room.noteAllIsWell()
        reached.insert("all is well")
        return report
    }

    /// For a cluster that the operator could not make well: health must report what is missing.
    func checkEnd() {
        for topic in keptTopics {
            let unread = missing(of: topic).filter { !$0.mayBeLost || $0.remover != nil }
            if unread.isEmpty { continue }
            if unread.contains(where: { $0.remover != nil }) { return simulation.fail(describe(unread)) }
            if askHealth().concerns(topic) || missing(of: topic).isEmpty { continue }
            simulation.fail("health does not report that \(describe(unread))")
        }
    }
}

extension OrderedJSON {
    /// Of a row with the fields `topic` and `partition`.
    fileprivate var partition: TopicPartition? {
        guard let topic = self["topic"]?.text, let number = self["partition"]?.integer else { return nil }
        return TopicPartition(topic: topic, partition: Int32(number))
    }
}
