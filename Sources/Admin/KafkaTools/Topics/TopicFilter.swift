import Base
import DMQClient

/// The value of `--topic`: a regular expression for whole names, in which commas separate alternatives.
struct TopicFilter {
    private let expression: Regex<AnyRegexOutput>

    /// - Parameter text: nil matches all topics.
    init(_ text: String?) throws(ToolError) {
        // Quotes remain when a command line has passed through YAML.
        let pattern = (text ?? ".*").trimmed.filter { !" \"'".contains($0) }.replacing(",", with: "|")
        guard let expression = try? Regex(pattern) else { throw .failed("\(pattern) is an invalid regex.") }
        self.expression = expression
    }

    func matches(_ name: String) -> Bool { (try? expression.wholeMatch(in: name)) != nil }
}

extension Admin {
    /// All topics that the user may see, in the order of their names.
    func sortedTopics(excludesInternal: Bool = false) async throws -> [TopicDescription] {
        try await describeTopics().values.map { try $0.get() }
            .filter { !(excludesInternal && $0.isInternal) }.sorted { $0.name < $1.name }
    }
}
