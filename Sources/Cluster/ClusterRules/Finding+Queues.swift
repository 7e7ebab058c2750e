internal import Base

extension Finding {
    /// What is wrong with share groups. Those with the same problem share a finding.
    public static func ofQueues(_ problems: [(group: String, problem: String)]) -> [Finding] {
        Dictionary(grouping: problems, by: \.problem).sorted { $0.key < $1.key }.map { problem, entries in
            let groups = entries.map(\.group).sorted()
            return Finding(
                .atRisk, .partitions, "queue \(shortList(groups, limit: 5)): \(problem)",
                remedy: "see dmq queue describe; dmq group delete removes a queue that is not used any more")
        }
    }
}
