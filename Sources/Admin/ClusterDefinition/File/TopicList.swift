internal import Base
public import DMQClient
internal import Settings
internal import TextFormats

/// `KAFKA_CREATE_TOPICS` of the image wurstmeister/kafka: entries of the form
/// `NAME:PARTITIONS:REPLICAS[:POLICY]`.
public struct TopicList {
    public static let variable = "KAFKA_CREATE_TOPICS"
    /// Each of its characters separates entries, as in a shell's IFS. The default is a comma.
    public static let separatorVariable = "KAFKA_CREATE_TOPICS_SEPARATOR"

    public private(set) var topics: [NewTopic] = []
    /// The entries that cannot be read, each with the reason.
    public private(set) var problems: [String] = []

    public init(_ text: String, separator: String?) {
        // Compose passes on the quotes of `- KAFKA_CREATE_TOPICS="a:1:1"`, and the `\n` of a separator.
        let separators = (separator.flatMap { $0.isEmpty ? nil : $0 } ?? ",").replacing("\\n", with: "\n")
        let parts = text.filter { $0 != "\"" && $0 != "'" }.split { separators.contains($0) || $0.isNewline }
        var entries: [String] = []
        for part in parts {
            let entry = part.split(whereSeparator: \.isWhitespace).joined(separator: " ")
            // The comma of the policy `compact,delete` separates no entries.
            if let last = entries.last, last.hasSuffix(":compact") || last.hasSuffix(":delete"),
                ["compact", "delete"].contains(String(entry.prefix { $0 != " " }))
            {
                entries[entries.count - 1] += "," + entry
            } else if !entry.isEmpty {
                entries.append(entry)
            }
        }
        var names: NameSet = []
        for entry in entries {
            guard let topic = Self.topic(entry) else {
                problems.append("\(quotedText(entry)) is not NAME:PARTITIONS:REPLICAS[:POLICY]")
                continue
            }
            if !names.contains(topic.name) { topics.append(topic) }
            names.insert(topic.name)
        }
    }

    private static func topic(_ entry: String) -> NewTopic? {
        let fields =
            entry.split(separator: ":", maxSplits: 3, omittingEmptySubsequences: false)
            .map { $0.split(separator: " ").map(String.init) } + [[], [], []]
        guard fields[0].count == 1, fields[1].count <= 1, fields[2].count <= 1 else { return nil }
        var topic = NewTopic(fields[0][0])
        if let text = fields[1].first {
            guard let count = Int32(text), count > 0 else { return nil }
            topic.partitions = count
        }
        if let text = fields[2].first {
            guard let count = Int16(text), count > 0 else { return nil }
            topic.replicationFactor = count
        }
        if let policy = fields[3].first { topic.settings = [(TopicSettings.cleanupPolicy.name, policy)] }
        // That image passes what follows the policy to kafka-topics.sh, and users put settings there.
        for word in fields[3].dropFirst() where word != "--config" {
            let pair = word.trimmingPrefix("--config=").split(separator: "=", maxSplits: 1).map(String.init)
            guard pair.count == 2 else { return nil }
            topic.settings.append((pair[0], pair[1]))
        }
        return topic
    }
}
