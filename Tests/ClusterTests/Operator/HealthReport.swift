import TextFormats

/// What `dmq cluster health --json` has printed.
struct HealthReport {
    struct Problem {
        let code: String
        /// The cause, the remedy and the details.
        let text: String
        let nodes: [Int32]

        func names(_ id: Int32) -> Bool {
            nodes.contains(id) || text.contains("broker \(id) ") || text.contains("node \(id) ")
        }
    }

    let isWell: Bool
    /// The worst first. A command that fails counts as the problem `no-answer`.
    let problems: [Problem]
    let advice: [Problem]

    init(_ outcome: SimulatedShell.Outcome) {
        guard let json = outcome.rows.first else {
            (isWell, advice) = (false, [])
            problems = [Problem(code: "no-answer", text: outcome.errors, nodes: [])]
            return
        }
        func read(_ name: String) -> [Problem] {
            (json[name]?.array ?? []).map { (one: OrderedJSON) -> Problem in
                let texts: [OrderedJSON?] = [one["text"], one["command"]]
                let details: [OrderedJSON] = one["details"]?.array ?? []
                let nodes: [OrderedJSON] = one["nodes"]?.array ?? []
                return Problem(
                    code: one["code"]?.text ?? "",
                    text: (texts.compactMap { $0?.text } + details.compactMap(\.text)).joined(
                        separator: "; "),
                    nodes: nodes.compactMap(\.integer).map { Int32($0) })
            }
        }
        (isWell, problems, advice) = (outcome.status == 0, read("problems"), read("advice"))
    }

    /// Whether a problem names the topic, has too many partitions to name all, or concerns the whole cluster.
    func concerns(_ topic: String) -> Bool {
        problems.contains { problem in
            Self.quorumCodes.contains(problem.code) || Self.historyCodes.contains(problem.code)
                || ["\(topic)-", ", and "].contains { problem.text.contains($0) }
        }
    }

    /// The cluster has no metadata quorum.
    static let quorumCodes = [
        "no-answer", "no-majority", "no-quorum-leader", "quorum-awaited", "cluster-exists",
        "voters-lost-volumes",
    ]
    /// Any topic may lack records, because the metadata have had two histories.
    private static let historyCodes = ["two-clusters", "voters-outdated", "quorum-recovered"]
}
