internal import Base
public import DMQClient
internal import Security
internal import Settings
internal import YAMLFormat

/// Writes a cluster in the form that `FileReader` reads. Equal clusters give equal text.
public struct FileWriter {
    private var lines = ["version: \(ClusterFile.version)"]
    private var variables: NameSet = []

    /// The file for a whole cluster.
    public static func text(of state: ClusterState) -> String {
        var writer = FileWriter()
        writer.addSettings(state.settings, indent: "")
        writer.addSection("topics", state.topics.filter { !$0.value.isInternal }.sorted { $0.key < $1.key }) {
            $0.addTopic($1.key, partitions: $1.value.replicas.count, replicas: $1.value.replicas.first)
            $0.addSettings(
                $1.value.settings.filter { !TopicState.throttles.contains($0.name) }, indent: "    ")
        }
        writer.addSection("users", state.users) { $0.addUser($1) }
        writer.addSection("acls", rules(state.access)) { $0.lines += $1 }
        let quotas = state.quotas.map { (head: entityLines($0.entity), values: $0.values) }
        writer.addSection("quotas", quotas.sorted { $0.head.joined() < $1.head.joined() }) { writer, quota in
            writer.lines += quota.head
            for (name, value) in quota.values.sorted(by: { $0.key < $1.key }) {
                writer.lines.append("    \(YAMLText.name(name)): \(QuotaText.text(value))")
            }
        }
        let queues = state.queues.filter { $0.value.isQueue && !$0.value.topics.isEmpty }
        writer.addSection("queues", queues.sorted { $0.key < $1.key }) { $0.addQueue($1.key, $1.value) }
        return "\(ExportFrame.first)\n\(writer.text)\(ExportFrame.last)\n"
    }

    /// A file with only these topics.
    public static func text(of topics: [NewTopic]) -> String {
        var writer = FileWriter()
        writer.addSection("topics", topics) { writer, topic in
            writer.addTopic(
                topic.name, partitions: topic.partitions.map { Int($0) },
                replicas: topic.replicationFactor.map { Int($0) })
            writer.addMapping(topic.settings.map { ($0.name, YAMLText.value($0.value)) }, indent: "    ")
        }
        return writer.text
    }

    private var text: String { lines.joined(separator: "\n") + "\n" }

    private mutating func addSection<Item>(_ key: String, _ items: [Item], _ add: (inout Self, Item) -> Void)
    {
        if !items.isEmpty { lines.append("\(key):") }
        for item in items { add(&self, item) }
    }

    private mutating func addMapping(_ pairs: [(name: String, text: String)], indent: String) {
        if !pairs.isEmpty { lines.append("\(indent)settings:") }
        lines += pairs.sorted { $0.name < $1.name }.map { "\(indent)  \(YAMLText.name($0.name)): \($0.text)" }
    }

    private mutating func addSettings(_ entries: [ConfigEntry], indent: String) {
        let pairs = entries.sorted { $0.name < $1.name }.map { entry in
            let text = entry.isSensitive ? source(SecretSource.variableName("SETTING_", entry.name)) : nil
            return (entry.name, text ?? YAMLText.value(entry.value ?? ""))
        }
        addMapping(pairs, indent: indent)
    }

    /// Secrets cannot be read, so the file names a variable for each. No two get the same one.
    private mutating func source(_ variable: String) -> String {
        var (name, number) = (variable, 1)
        while variables.contains(name) {
            number += 1
            name = "\(variable)_\(number)"
        }
        variables.insert(name)
        return "{env: \(name)}"
    }

    private mutating func addTopic(_ name: String, partitions: Int?, replicas: Int?) {
        lines.append("  - name: \(YAMLText.name(name))")
        if let partitions { lines.append("    partitions: \(partitions)") }
        if let replicas { lines.append("    replicas: \(replicas)") }
    }

    private mutating func addUser(_ user: UserDescription) {
        let password = source(UserDefinition.variable(of: user.name))
        let mechanisms = ScramMechanism.allCases.filter { user.credentials[$0] != nil }
        lines += [
            "  - name: \(YAMLText.name(user.name))", "    password: \(password)",
            "    mechanisms: [\(mechanisms.map(\.name).joined(separator: ", "))]",
        ]
        // With different numbers for the mechanisms, none is right for both.
        let counts = Set(user.credentials.values)
        if counts.count == 1, let count = counts.first, count != ScramMechanism.standardIterations {
            lines.append("    iterations: \(count)")
        }
    }

    /// Entries that differ only in their operation share one rule.
    static func rules(_ entries: [AccessControlEntry]) -> [[String]] {
        let groups = NameDictionary(grouping: entries) { entry in
            let (principal, pattern) = (entry.principal, entry.pattern)
            let isPlain = principal.type == Principal.userType && !principal.name.contains(":")
            var lines = [
                "  - user: \(YAMLText.name(isPlain ? principal.name : "\(principal)"))",
                "    resource: \(YAMLText.name(AclArguments.text(pattern)))",
            ]
            if pattern.kind == .literal, pattern.name.hasSuffix("*"), pattern.name != "*" {
                lines.append("    literal: true")
            }
            if entry.host != .any { lines.append("    host: \(YAMLText.name(entry.host.text))") }
            if entry.isDenial { lines.append("    deny: true") }
            return lines.joined(separator: "\n")
        }
        return groups.sorted { $0.key < $1.key }.map { head, entries in
            let operations = entries.map { $0.operation?.name.lowercased() ?? "all" }.sorted()
            return [head, "    operations: [\(operations.joined(separator: ", "))]"]
        }
    }

    static func entityLines(_ entity: QuotaEntity) -> [String] {
        let pairs: [String] = QuotaText.kinds.compactMap { kind, option, _ in
            switch entity.parts[kind] {
            case .named(let name): "\(option): \(YAMLText.name(QuotaText.word(for: name, of: kind)))"
            case .defaults: "\(option)-defaults: true"
            case nil: nil
            }
        }
        return pairs.enumerated().map { ($0 == 0 ? "  - " : "    ") + $1 }
    }

    /// A setting is written as its option if that leads to the same value, and under `settings` otherwise.
    private mutating func addQueue(_ name: String, _ queue: QueueState) {
        lines += ["  - name: \(YAMLText.name(name))", "    topic: \(YAMLText.name(queue.topics[0]))"]
        var rest = NameDictionary(queue.settings.map { ($0.name, $0.value ?? "") }) { first, _ in first }
        var pairs: [(name: String, text: String)] = []
        for (setting, standard, option) in (try? QueueDefinition.parse(name, []))?.groupValues ?? [] {
            guard let value = rest.removeValue(forKey: setting) else {
                pairs.append((setting, "null"))
                continue
            }
            let text = setting.hasSuffix(".ms") ? Self.duration(value) : value
            if let option, option == "ordered" || Self.gives(value, to: setting, "--\(option)=\(text)") {
                let written = setting.hasSuffix(".ms") ? text : YAMLText.value(text)
                lines.append("    \(option): \(option == "dead-letters" ? YAMLText.name(text) : written)")
            } else if value != standard {
                pairs.append((setting, YAMLText.value(value)))
            }
        }
        addMapping(pairs + rest.map { ($0.key, YAMLText.value($0.value)) }, indent: "    ")
    }

    private static func gives(_ value: String, to setting: String, _ word: String) -> Bool {
        let values = (try? QueueDefinition.parse("queue", [word]))?.groupValues ?? []
        return values.contains { $0.name == setting && $0.value == value }
    }

    /// `5m` for 300000.
    private static func duration(_ milliseconds: String) -> String {
        guard let number = Int64(milliseconds) else { return milliseconds }
        let units: [(size: Int64, word: String)] = [
            (86_400_000, "d"), (3_600_000, "h"), (60_000, "m"), (1000, "s"),
        ]
        let unit = units.first { number >= $0.size && number % $0.size == 0 } ?? (1, "ms")
        return "\(number / unit.size)\(unit.word)"
    }
}
