internal import Base
internal import DMQClient
internal import Security
internal import TextFormats

/// Strimzi's `KafkaTopic` and `KafkaUser`, with the meaning that its operators give them.
extension FileReader {
    private static let quotaNames = [
        "producerByteRate": "producer_byte_rate", "consumerByteRate": "consumer_byte_rate",
        "requestPercentage": "request_percentage", "controllerMutationRate": "controller_mutation_rate",
    ]

    private static let otherKinds = [
        "Kafka", "KafkaBridge", "KafkaConnect", "KafkaConnectS2I", "KafkaConnector", "KafkaMirrorMaker",
        "KafkaMirrorMaker2", "KafkaNodePool", "KafkaRebalance",
    ]

    /// Reads an object of Kubernetes.
    mutating func readResource(_ resource: FileValue) throws(FileProblem) {
        let kind = try resource.required("kind").name()
        if ["List", "KafkaTopicList", "KafkaUserList"].contains(kind) {
            for item in try resource["items"]?.items() ?? [] { try readResource(item) }
            return
        }
        if kind == "Template" { return try readTemplate(resource) }
        let version = try resource.required("apiVersion")
        guard ["KafkaTopic", "KafkaUser"].contains(kind) else {
            // A misspelled kind would make its topic or user count as removed.
            if let meant = ["KafkaTopic", "KafkaUser"].first(where: {
                $0.lowercased() == kind.lowercased() || kind.hasPrefix($0)
            }) {
                throw resource.problem("the kind \(quotedText(kind)) is not known; did you mean \(meant)?")
            }
            if try version.text().hasPrefix("kafka.strimzi.io/"), !Self.otherKinds.contains(kind) {
                throw resource.problem("Strimzi has no kind \(quotedText(kind))")
            }
            skippedKinds[kind] = (skippedKinds[kind] ?? 0) + 1
            return
        }
        guard try version.text().hasPrefix("kafka.strimzi.io/") else {
            throw version.problem("only a \(kind) of kafka.strimzi.io can be read")
        }
        try resource.checkKeys(["apiVersion", "kind", "metadata", "spec", "status"])
        let metadata = try resource.required("metadata")
        let name = try metadata.required("name").name()
        try checkCluster(metadata["labels"]?["strimzi.io/cluster"])
        let annotations = metadata["annotations"]
        let isPaused = try annotations?["strimzi.io/pause-reconciliation"]?.flag() ?? false
        let isManaged = (try annotations?["strimzi.io/managed"]?.flag() ?? true) && !isPaused
        if !isManaged { file.notes.append("\(resource.origin): an annotation excludes \(kind) \(name)") }
        let spec = resource["spec"]
        if kind == "KafkaUser" {
            let names = NameSet([name, ClusterFile.certificatePrefix + name])
            guard isManaged else { return file.unmanagedUsers.formUnion(names) }
            file.completeUsers.formUnion(names)
            file.accessSections = Set(ClusterFile.AccessSection.allCases)
            return try readUser(name, spec, resource.origin)
        }
        try spec?.checkKeys(["topicName", "partitions", "replicas", "config"])
        try spec?.checkValues(of: ["topicName"])
        let topic = try spec?["topicName"]?.name() ?? name
        if isManaged { return try addTopic(topic, resource, spec, isResource: true) }
        file.unmanagedTopics.insert(topic)
    }

    /// Reads a template of OpenShift. If it were skipped, its topics and users would count as removed.
    private mutating func readTemplate(_ template: FileValue) throws(FileProblem) {
        let hasParameters = try template["parameters"]?.items().isEmpty == false
        for object in try template["objects"]?.items() ?? [] {
            if hasParameters,
                ["KafkaTopic", "KafkaUser", "List"].contains(try object.required("kind").name())
            {
                throw template.problem("the Template has parameters; apply the output of oc process")
            }
            try readResource(object)
        }
    }

    /// All definitions go to one cluster, so those of another must not be among them.
    private mutating func checkCluster(_ label: FileValue?) throws(FileProblem) {
        guard let label else { return }
        let name = try label.text()
        let first = clusterLabel ?? (name, label.origin)
        clusterLabel = first
        guard first.name != name else { return }
        throw label.problem(
            "\(label.key) is \(quotedText(name)), but \(quotedText(first.name)) in \(first.origin); "
                + "give each cluster only its own files")
    }

    private mutating func readUser(_ name: String, _ spec: FileValue?, _ origin: Origin) throws(FileProblem) {
        try spec?.checkKeys(["authentication", "authorization", "quotas", "template"])
        var user = name
        if let login = spec?["authentication"] {
            try login.checkKeys(["type", "password", "validityDays", "renewalDays"])
            let type = try login.required("type").choice(
                ["scram-sha-512", "tls", "tls-external"].map { ($0, $0) })
            if type == "scram-sha-512" {
                let source = try password(of: name, login)
                try addUser(
                    UserDefinition(name: name, password: source, mechanisms: [.sha512], origin: origin))
            } else {
                user = ClusterFile.certificatePrefix + name
            }
            if type == "tls" { file.notes.append("\(origin): dmq issues no certificate for \(user)") }
        }
        if let authorization = spec?["authorization"] {
            try authorization.checkKeys(["type", "acls"])
            try authorization.required("type").choice([("simple", ())])
            for rule in try authorization["acls"]?.items() ?? [] {
                try readRule(rule, of: Principal(name: user))
            }
        }
        guard let quotas = spec?["quotas"] else { return }
        try quotas.checkKeys(Self.quotaNames.keys.sorted())
        var values: [(name: String, value: Double?)] = []
        for entry in try quotas.entries() where !entry.isAbsent {
            guard let quota = Self.quotaNames[entry.key] else { continue }
            values.append((quota, try entry.checked { try QuotaText.number(entry.text(), of: quota) }))
        }
        let entity = QuotaEntity([.user: .named(user)])
        try addQuota(QuotaDefinition(entity: entity, values: values, origin: quotas.origin))
    }

    /// By default, Strimzi keeps a password under the key `password` of a Secret with the user's name.
    private mutating func password(of name: String, _ login: FileValue) throws(FileProblem) -> SecretSource {
        let reference = try login["password"]?.required("valueFrom").required("secretKeyRef")
        let secret = try reference?.required("name").name() ?? name
        let key = try reference?.required("key").name() ?? "password"
        guard let secretsFolder else { return try standardPassword(of: name, login.origin) }
        guard [secret, key].allSatisfy({ !$0.contains("/") && $0 != ".." }) else {
            throw login.problem("the name and the key of a Secret cannot be paths")
        }
        return .file("\(secretsFolder)/\(secret)/\(key)")
    }

    private mutating func readRule(_ rule: FileValue, of principal: Principal) throws(FileProblem) {
        try rule.checkKeys(["type", "resource", "host", "operation", "operations"])
        let resource = try rule.required("resource")
        try resource.checkKeys(["type", "name", "patternType"])
        // A value that is lost must not widen the entry.
        try rule.checkValues(of: ["type", "host"])
        try resource.checkValues(of: ["patternType"])
        let type: ResourceType = try resource.required("type").choice([
            ("topic", .topic), ("group", .group), ("cluster", .cluster),
            ("transactionalId", .transactionalID),
        ])
        var pattern = AccessControlEntry.Pattern(.cluster, ResourceType.clusterName)
        if type != .cluster {
            let kinds: [(String, AccessControlEntry.Pattern.Kind)] = [
                ("literal", .literal), ("prefix", .prefixed),
            ]
            pattern = AccessControlEntry.Pattern(
                type, try resource.required("name").name(),
                try resource["patternType"]?.choice(kinds) ?? .literal)
        }
        // Files for Strimzi before 0.32 have one `operation` in each rule.
        if rule["operation"] != nil, rule["operations"] != nil {
            throw rule.problem("a rule has either operation or operations")
        }
        let operations = if let single = rule["operation"] { single } else { try rule.required("operations") }
        try addAccess(
            of: principal, host: rule["host"],
            isDenial: try rule["type"]?.choice([("allow", false), ("deny", true)]) ?? false, operations,
            on: pattern)
    }
}
