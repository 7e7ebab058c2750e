internal import Base
internal import ClusterTools
internal import CommandSupport
internal import DMQClient
internal import Security
internal import Settings
internal import SystemIO
internal import TextFormats
internal import YAMLFormat

/// Reads files in dmq's and Strimzi's forms into one `ClusterFile`.
public struct FileReader {
    /// For all files together. That is enough for about 50,000 topics with several settings each.
    public static let maximumByteCount = 16 << 20

    /// Also ends a cycle of links.
    private static let maximumFolderDepth = 16

    /// The text of one file.
    public struct Source: Sendable {
        public let path: String
        public let bytes: [UInt8]
    }

    var file = ClusterFile()
    /// Has a folder for each Secret of Kubernetes.
    let secretsFolder: String?
    /// The first value of Strimzi's label for the cluster.
    var clusterLabel: (name: String, origin: Origin)?
    /// The number of skipped objects of Kubernetes, by kind.
    var skippedKinds: NameDictionary<Int> = [:]
    /// Where each topic, user, quota, queue and setting was defined first.
    private var origins: NameDictionary<Origin> = [:]
    private var knownAccess: Set<AccessControlEntry> = []

    /// - Parameter paths: files, folders with such files at any depth, or `-` for the standard input.
    public static func sources(at paths: [String]) throws -> [Source] {
        var (sources, byteCount) = ([Source](), 0)
        for path in try paths.flatMap(files) {
            let bytes = try SmallFile.read(
                path == "-" ? "/dev/stdin" : path, maximumByteCount: maximumByteCount)
            byteCount += bytes.count
            if byteCount > maximumByteCount {
                throw FileProblem("the files have more than \(maximumByteCount >> 20) MiB together")
            }
            sources.append(Source(path: path == "-" ? "the standard input" : path, bytes: bytes))
        }
        return sources
    }

    private static func files(at path: String) throws -> [String] {
        guard (try? PosixFileSystem().attributes(of: path + "/."))?.kind == .directory else { return [path] }
        var found = try files(below: path, depth: 0)
        // Kustomize's own file need not name its kind. With several, some folders may be other environments.
        let kustomizations = found.filter { file in
            ["/kustomization.yaml", "/kustomization.yml"].contains { file.lowercased().hasSuffix($0) }
        }
        guard kustomizations.count <= 1 else {
            throw FileProblem("\(path) has several kustomizations; apply the output of kustomize build")
        }
        found.removeAll(where: kustomizations.contains)
        if found.isEmpty { throw FileProblem("\(path) has no files that end in .yaml, .yml or .json") }
        return found
    }

    private static func files(below folder: String, depth: Int) throws -> [String] {
        guard depth <= maximumFolderDepth else {
            throw FileProblem("\(folder) is more than \(maximumFolderDepth) folders deep")
        }
        // Volumes of Kubernetes have hidden copies of their files.
        let entries = try PosixFileSystem().contents(ofDirectory: folder).filter { !$0.name.hasPrefix(".") }
        return try entries.sorted { $0.name < $1.name }.flatMap { entry -> [String] in
            let path = folder + (folder.hasSuffix("/") ? "" : "/") + entry.name
            if entry.kind == .directory { return try files(below: path, depth: depth + 1) }
            let name = entry.name.lowercased()
            return [".yaml", ".yml", ".json"].contains { name.hasSuffix($0) } ? [path] : []
        }
    }

    /// - Parameter secretsFolder: for Strimzi's users, whose passwords are in Secrets.
    public static func read(_ sources: [Source], secretsFolder: String?) throws(FileProblem) -> ClusterFile {
        var reader = FileReader(secretsFolder: secretsFolder)
        var hasExport = false
        for source in sources {
            if try ExportFrame.isInside(source) { hasExport = true }
            let nodes: [YAMLNode]
            do { nodes = try YAMLReader.documents(in: source.bytes) } catch {
                throw FileProblem(Origin(path: source.path, line: error.line), error.problem)
            }
            let documents = nodes.map { FileValue($0, key: "the file", path: source.path) }
                .filter { !$0.isAbsent }
            // A failed export or template leaves such a file, whose definitions would then count as removed.
            if documents.isEmpty { throw FileProblem("\(source.path) is empty") }
            for document in documents {
                if document["kind"] == nil {
                    try reader.readSections(document)
                } else {
                    try reader.readResource(document)
                }
            }
        }
        let kinds = reader.skippedKinds.sorted { $0.key < $1.key }.map { "\($0.value) \(quotedText($0.key))" }
        let skipped =
            kinds.isEmpty ? [] : ["objects of other kinds are skipped: " + kinds.joined(separator: ", ")]
        if reader.file.definesNothing, !hasExport {
            throw FileProblem((["the files define nothing"] + skipped).joined(separator: "; "))
        }
        reader.file.notes = skipped + reader.file.notes
        return reader.file
    }

    private init(secretsFolder: String?) { self.secretsFolder = secretsFolder }

    // MARK: Definitions of both forms

    /// Refuses the second definition of a thing.
    mutating func claim(_ subject: String, _ origin: Origin) throws(FileProblem) {
        guard let earlier = origins.updateValue(origin, forKey: subject) else { return }
        throw FileProblem(origin, "\(subject) is already defined in \(earlier)")
    }

    mutating func addTopic(_ name: String, _ item: FileValue, _ spec: FileValue?, isResource: Bool)
        throws(FileProblem)
    {
        try claim("topic \(name)", item.origin)
        if name.contains(".") || name.contains("_") {
            // Brokers refuse the second of two such names, but only once the first exists.
            try claim(
                "a topic like \(name.replacing(".", with: "_")), with dots for underscores or the reverse,",
                item.origin)
        }
        file.topics.append(
            TopicDefinition(
                name: name, partitions: try spec?["partitions"]?.integer(1...1_000_000),
                replicas: try spec?["replicas"]?.integer(1...1000),
                settings: try Self.settings(spec?[isResource ? "config" : "settings"], of: .topic(name)),
                origin: item.origin, hasAllSettings: isResource))
    }

    mutating func addUser(_ user: UserDefinition) throws(FileProblem) {
        try claim("user \(user.name)", user.origin)
        file.users.append(user)
    }

    /// Two users must not get one password merely because their names lead to the same variable.
    mutating func standardPassword(of name: String, _ origin: Origin) throws(FileProblem) -> SecretSource {
        let variable = UserDefinition.variable(of: name)
        try claim("a user with the password in \(variable)", origin)
        return .variable(variable)
    }

    mutating func addQuota(_ quota: QuotaDefinition) throws(FileProblem) {
        try claim("the quota of \(QuotaText.name(of: quota.entity))", quota.origin)
        file.quotas.append(quota)
    }

    mutating func addAccess(
        of principal: Principal, host: FileValue?, isDenial: Bool, _ operations: FileValue,
        on pattern: AccessControlEntry.Pattern
    ) throws(FileProblem) {
        let address = HostPattern(try host?.name() ?? HostPattern.any.text)
        if let host, !address.isValid {
            throw host.problem("host must be an address such as 192.0.2.1, a network, or \"*\"")
        }
        for item in try operations.oneOrMore() {
            let operation = try item.checked { try AclArguments.operation(item.text()) }
            let entry = AccessControlEntry(
                principal, from: address, isDenial: isDenial, operation, on: pattern)
            if knownAccess.insert(entry).inserted { file.access.append((entry, item.origin)) }
        }
    }

    static func settings(_ mapping: FileValue?, of resource: ConfigResource) throws(FileProblem)
        -> [SettingDefinition]
    {
        var settings: [SettingDefinition] = []
        for entry in try mapping?.entries() ?? [] {
            settings.append(
                SettingDefinition(
                    name: entry.key, value: try value(entry, of: resource), origin: entry.origin))
        }
        return settings
    }

    private static func value(_ entry: FileValue, of resource: ConfigResource) throws(FileProblem)
        -> SettingDefinition.Value
    {
        if entry.isNull { return .standard }
        // A file that was cut off here must not restore a default, which may delete records.
        if entry.isAbsent { throw entry.problem("\(entry.key) has no value; null restores the default") }
        // Kafka hides the values of all settings that it does not know, such as those of plug-ins.
        let isSensitive = SettingTable.descriptor(entry.key, .broker)?.isSensitive == true
        if resource == .broker(nil), isSensitive || entry["env"] != nil || entry["file"] != nil {
            return .secret(try secret(entry))
        }
        if entry.isMapping { throw entry.problem("write the name of a setting in one piece, with dots") }
        var parts: [String] = []
        if case .list = entry.node.content {
            for item in try entry.items() { parts.append(try item.text()) }
        } else {
            parts = [try entry.text()]
        }
        let text = parts.joined(separator: ",")
        guard max(text.utf8.count, entry.key.utf8.count) <= Int16.max else {
            throw entry.problem("the setting is too long")
        }
        if case .group = resource { return .text(GroupSetting.stored(entry.key, text)) }
        return .text(Setting.stored((entry.key, text), resource.settingScope).value)
    }

    /// A relative path begins at the folder of the file that has it.
    private static func secret(_ value: FileValue) throws(FileProblem) -> SecretSource {
        // No message may show the value: it may be the secret itself.
        if value.isMapping, try value.entries().count == 1 {
            if let name = try value["env"]?.name() { return .variable(name) }
            if let path = try value["file"]?.name() {
                let own = value.origin.path
                guard !path.hasPrefix("/"), let slash = own.lastIndex(of: "/") else { return .file(path) }
                return .file(own[...slash] + path)
            }
        }
        throw value.problem("\(value.key) must not be in the file; write {file: PATH} or {env: VARIABLE}")
    }

    // MARK: dmq's form

    private mutating func readSections(_ document: FileValue) throws(FileProblem) {
        if let version = document["version"], try version.text() != "\(ClusterFile.version)" {
            throw version.problem("this dmq reads only files of version \(ClusterFile.version)")
        }
        try document.checkKeys(["version", "settings", "topics", "users", "acls", "quotas", "queues"])
        for setting in try Self.settings(document["settings"], of: .broker(nil)) {
            try claim("setting \(setting.name)", setting.origin)
            file.settings.append(setting)
        }
        for item in try document["topics"]?.items() ?? [] {
            try item.checkKeys(["name", "partitions", "replicas", "settings"])
            try addTopic(try item.required("name").name(), item, item, isResource: false)
        }
        file.accessSections.formUnion(
            ClusterFile.AccessSection.allCases.filter { document[$0.rawValue] != nil })
        for item in try document["users"]?.items() ?? [] { try readUser(item) }
        for item in try document["acls"]?.items() ?? [] { try readAccess(item) }
        for item in try document["quotas"]?.items() ?? [] { try readQuota(item) }
        for item in try document["queues"]?.items() ?? [] { try readQueue(item) }
    }

    private mutating func readUser(_ item: FileValue) throws(FileProblem) {
        try item.checkKeys(["name", "password", "mechanisms", "iterations"])
        let name = try item.required("name").name()
        let password =
            if let given = item["password"] { try Self.secret(given) } else {
                try standardPassword(of: name, item.origin)
            }
        var user = UserDefinition(name: name, password: password, origin: item.origin)
        user.iterations = try item["iterations"]?.integer(ScramMechanism.iterations)
        if let given = try item["mechanisms"]?.oneOrMore() {
            var named: [ScramMechanism] = []
            for word in given { named.append(try word.choice(ScramMechanism.allCases.map { ($0.name, $0) })) }
            user.mechanisms.removeAll { !named.contains($0) }
        }
        try addUser(user)
    }

    private mutating func readAccess(_ item: FileValue) throws(FileProblem) {
        try item.checkKeys(["user", "operations", "resource", "literal", "host", "deny"])
        // A value that is lost must not widen the entry.
        try item.checkValues()
        let resource = try item.required("resource")
        var pattern = try resource.checked { try AclArguments.pattern(resource.name()) }
        if try item["literal"]?.flag() == true, pattern.kind == .prefixed {
            pattern = AccessControlEntry.Pattern(pattern.type, pattern.name + "*")
        }
        try addAccess(
            of: AclArguments.principal(try item.required("user").name()), host: item["host"],
            isDenial: try item["deny"]?.flag() ?? false, try item.required("operations"), on: pattern)
    }

    private mutating func readQuota(_ item: FileValue) throws(FileProblem) {
        var (names, flags) = ([String: String](), [String]())
        var values: [(name: String, value: Double?)] = []
        for entry in try item.entries() where !entry.key.hasPrefix("x-") {
            if QuotaText.kinds.contains(where: { $0.option == entry.key }) {
                names[entry.key] = try entry.text()
            } else if QuotaText.kinds.contains(where: { $0.option + "-defaults" == entry.key }) {
                if try entry.flag() { flags.append(entry.key) }
            } else if entry.isNull {
                values.append((entry.key, nil))
            } else {
                values.append(
                    (entry.key, try entry.checked { try QuotaText.number(entry.text(), of: entry.key) }))
            }
        }
        let entity = try item.checked {
            try QuotaText.entity(name: { names[$0] }, isSet: { flags.contains($0) })
        }
        if entity.parts.isEmpty { throw item.problem("a quota needs a user, a client or an ip") }
        try addQuota(QuotaDefinition(entity: entity, values: values, origin: item.origin))
    }

    private mutating func readQueue(_ item: FileValue) throws(FileProblem) {
        try item.checkKeys(["name", "settings"] + QueueDefinition.options.map(\.name))
        let name = try item.required("name").name()
        try claim("queue \(name)", item.origin)
        var (words, overrides) = ([String](), try Self.settings(item["settings"], of: .group(name)))
        for option in QueueDefinition.options {
            guard let value = item[option.name] else { continue }
            if option.kind != .flag {
                words.append("--\(option.name)=\(try value.name())")
                _ = try value.checked { try QueueDefinition.parse(name, Array(words.suffix(1))) }
            } else if try value.flag() {
                words.append("--\(option.name)")
            } else if !overrides.contains(where: { $0.name == GroupSetting.keyOrder.name }) {
                // The command line cannot switch its only flag off.
                overrides.append(
                    SettingDefinition(
                        name: GroupSetting.keyOrder.name, value: .text("false"), origin: value.origin))
            }
        }
        for setting in overrides where setting.name == GroupSetting.deadLetterTopic.name {
            if case .text = setting.value { throw FileProblem(setting.origin, "use the key dead-letters") }
        }
        var queue = try item.checked { try QueueDefinition.parse(name, words) }
        (queue.overrides, queue.origin) = (overrides, item.origin)
        file.queues.append(queue)
    }
}
