import Foundation
import TextFormats

/// The operator's commands that read and write files: `dmq apply`, `dmq backup` and `dmq restore`.
///
/// - Without `--yes`, `dmq apply` deletes nothing. With it, only the topics in its printed plan.
/// - A backup with status 0 has every record that clients could read both before and after it, and a restore
///   with status 0 brings all of these records back.
final class FileCommands {
    private let judge: OperatorJudge
    private var room: MachineRoom { judge.room }
    /// By topic, the records that the last backup must have.
    private var saved: [String: Set<Int>] = [:]
    private var copyCount = 0

    private var backupPath: String { judge.folder + "/backup" }

    init(_ judge: OperatorJudge) throws {
        self.judge = judge
        try FileManager.default.createDirectory(atPath: judge.folder, withIntermediateDirectories: true)
    }

    func removeFiles() { try? FileManager.default.removeItem(atPath: judge.folder) }

    // MARK: Apply

    func apply(omitting topic: String) {
        if room.draw(1...2) == 1 { applyExport() } else { prune(topic) }
    }

    /// Half of the exports have lost their end.
    private func applyExport() {
        let export = judge.ask(["apply", "--export"])
        guard export.status == 0, !export.lines.isEmpty else { return }
        let lines = export.lines
        let kept = lines.prefix(room.draw(1...2) == 1 ? lines.count : room.draw(0...lines.count - 1))
        apply(kept.map { "\($0)\n" }.joined(), ["--prune", "*"])
    }

    /// The file has the other topics only by name, so nothing else changes.
    private func prune(_ topic: String) {
        let listed = judge.ask(["topic", "list"]).lines.map(String.init)
        let others = listed.filter { $0 != topic && judge.keptTopics.contains($0) }
        if others.isEmpty { return }
        let text = "topics:\n" + others.map { "  - name: \($0)\n" }.joined()
        let refusal = apply(text, ["--prune", topic])
        guard refusal.needsConsent, room.draw(1...2) == 1 else { return }
        for row in apply(text, ["--prune", topic, "--yes"]).rows
        where row["action"]?.text == "delete" && row["kind"]?.text == "topic" {
            judge.noteDeletion(of: row["name"]?.text ?? "")
        }
    }

    @discardableResult
    private func apply(_ text: String, _ options: [String]) -> OperatorJudge.Outcome {
        let path = judge.folder + "/cluster.yaml"
        do { try text.write(toFile: path, atomically: false, encoding: .utf8) } catch {
            room.simulation.fail("the operator cannot write a file: \(error)")
        }
        let outcome = judge.ask(["apply", path, "--json"] + options)
        if outcome.status == 0 { judge.reached.insert("apply") }
        if outcome.needsConsent { judge.reached.insert("a refused pruning") }
        return outcome
    }

    // MARK: Backups

    func backUpOrRestore() {
        if saved.isEmpty || room.draw(1...2) == 1 { backUp() } else { restore() }
    }

    private func backUp() {
        saved = [:]
        let before = judge.keptTopics.map { (topic: $0, numbers: judge.read($0).numbers) }
        guard judge.ask(["backup", backupPath]).status == 0 else { return }
        judge.reached.insert("backup")
        for (topic, numbers) in before {
            let lasting = numbers.intersection(judge.read(topic).numbers)
            if !lasting.isEmpty { saved[topic] = lasting }
        }
    }

    /// Restores one topic under a new name, compares it with the backup's promise, and deletes it again.
    func restore() {
        guard let topic = saved.keys.sorted().randomElement(using: &room.simulation.random) else { return }
        copyCount += 1
        let copy = "\(topic)\(RecordLedger.copySuffix)\(copyCount)"
        if judge.ask(["restore", backupPath, "--topic", topic, "--to", copy]).status == 0 {
            let (found, isWhole) = judge.read(copy)
            let missing = (saved[topic] ?? []).subtracting(found)
            if isWhole, !missing.isEmpty {
                room.simulation.fail("the restore of \(topic) lacks the records \(missing.sorted())")
            }
            if isWhole { judge.reached.insert("restore") }
        }
        judge.ask(["topic", "delete", copy, "--if-exists"])
    }
}
