import Base
internal import ClusterRules
public import DMQClient

/// Topics as the command line names them: names, and patterns with `*` and `?`, which names cannot contain.
public struct TopicChoice: Equatable, Sendable {
    public let names: [String]
    public let patterns: [String]

    public init(_ texts: [String]) {
        names = texts.filter { !$0.contains(where: Self.isWildcard) }
        patterns = texts.filter { $0.contains(where: Self.isWildcard) }
    }

    private static func isWildcard(_ letter: Character) -> Bool { letter == "*" || letter == "?" }

    public var isEmpty: Bool { names.isEmpty && patterns.isEmpty }

    /// Whether a topic was named, or matches a pattern.
    public func includes(_ name: String) -> Bool { names.contains(name) || matches(name) }

    /// Describes the topics. Patterns do not match internal topics.
    /// - Throws: if a named topic does not exist, or if no topic matches.
    public func find(_ client: Client) async throws -> [TopicDescription] {
        var found: [String: TopicDescription] = [:]
        for name in names { found[name] = try await client.topic(name) }
        if !patterns.isEmpty {
            for (name, result) in try await Admin(client).describeTopics() {
                guard case .success(let topic) = result, !topic.isInternal, matches(name) else { continue }
                found[name] = topic
            }
        }
        if found.isEmpty {
            let words = patterns.map { "'\($0)'" }.joined(separator: ", ")
            throw CommandFailure("no topic matches \(words); dmq topic list shows the topics")
        }
        return found.values.sorted { $0.name < $1.name }
    }

    /// Whether a name matches one of the patterns.
    public func matches(_ name: String) -> Bool {
        patterns.contains { NamePattern($0).matches(name) }
    }
}
