internal import Base

extension Finding {
    /// What is wrong with share groups. Those with the same problem share a finding.
    public static func ofQueues(_ problems: [(group: String, problem: String)]) -> [Finding] {
        Dictionary(grouping: problems, by: \.problem).sorted { $0.key < $1.key }.map { problem, entries in
            let groups = entries.map(\.group).sorted()
            return Finding(
                .queueProblem, .atRisk, .partitions, "queue \(shortList(groups, limit: 5)): \(problem)",
                remedy: "see dmq queue describe \(shellWord(groups[0])); "
                    + "dmq group delete removes a queue that is not used any more")
        }
    }

    /// Streams groups whose members get no tasks. Those with the same reason share a finding.
    public static func ofUnreadyGroups(_ groups: [(group: String, reason: String?)]) -> [Finding] {
        Dictionary(grouping: groups) { $0.reason ?? "" }.sorted { $0.key < $1.key }.map { reason, entries in
            let sorted = entries.map(\.group).sorted()
            let names = shortList(sorted, limit: 5)
            let subject = entries.count == 1 ? "streams group \(names) is" : "streams groups \(names) are"
            let cause = reason.isEmpty ? "" : ": \(reason.dropLast(reason.hasSuffix(".") ? 1 : 0))"
            return Finding(
                .streamsNotReady, .atRisk, .partitions, "\(subject) not ready\(cause)",
                remedy: "create or correct the topics of the application, or stop it; "
                    + "see dmq group describe \(shellWord(sorted[0]))")
        }
    }
}
