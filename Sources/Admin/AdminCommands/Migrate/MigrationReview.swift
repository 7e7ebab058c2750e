import Base
import ClusterMetadata
internal import ClusterRules
import Settings

/// Something that would not work, or would differ, if dmq replaced Kafka.
struct MigrationFinding {
    enum Severity: Comparable { case blocker, difference, note }

    let severity: Severity
    let text: String
    /// What `names` are, such as "topic"; nil if the finding concerns the cluster.
    let kind: String?
    var names: [String] = []

    /// The JSON has all names.
    private static let shownNameCount = 8

    var line: String {
        guard let kind else { return "\(severity): \(text)" }
        var shown = names.prefix(Self.shownNameCount).joined(separator: ", ")
        if names.count > Self.shownNameCount { shown += " and \(names.count - Self.shownNameCount) more" }
        return "\(severity): \(kind)\(names.count == 1 ? "" : "s") \(shown): \(text)"
    }
}

/// Judges a `KafkaSurvey`. Settings are checked by the code that checks them in a broker.
struct MigrationReview {
    /// Blockers first.
    private(set) var findings: [MigrationFinding] = []

    var isBlocked: Bool { findings.contains { $0.severity == .blocker } }

    init(_ survey: KafkaSurvey) {
        if let first = survey.gaps.first {
            let more = survey.gaps.count > 1 ? " (and \(survey.gaps.count - 1) more)" : ""
            add(.blocker, "the cluster could not be inspected completely: \(first)\(more)")
        }
        checkReplicas(survey)
        checkWayBack(survey)
        guard survey.hasKafka else { return }
        checkFeatures(survey)
        if (1...2).contains(survey.voters.count) {
            add(.note, "with fewer than three controllers, the metadata cannot change while one is replaced")
        }
        for broker in survey.kafkaBrokers { check(broker) }
        for topic in survey.topics { check(topic) }
        for group in survey.groups { check(group: group.id, type: group.type, survey) }
        add(.difference, "there is no JMX; move dashboards and alerts to /metrics")
        add(
            .note,
            "clients cannot see the settings of controllers, JAAS files, or records from before Kafka 0.11; "
                + "dmq server --check and dmq-dump-log --verify check a node's files")
        findings.sort { $0.severity < $1.severity }
    }

    /// Findings with the same text become one.
    mutating func add(
        _ severity: MigrationFinding.Severity, _ text: String, _ subject: (kind: String, name: String)? = nil
    ) {
        let known = findings.firstIndex { $0.text == text && $0.kind == subject?.kind }
        if known == nil {
            findings.append(MigrationFinding(severity: severity, text: text, kind: subject?.kind))
        }
        if let subject { findings[known ?? findings.count - 1].names.append(subject.name) }
    }

    private mutating func checkFeatures(_ survey: KafkaSurvey) {
        guard let version = survey.metadataVersion else {
            return add(
                .blocker, "the cluster has no metadata.version; migrate it from ZooKeeper to KRaft first")
        }
        if version < MetadataVersion.standard.rawValue {
            add(
                .blocker,
                "metadata.version is \(version); upgrade to Kafka 3.9 or later, and run "
                    + "kafka-features.sh upgrade --metadata 3.9")
        }
        for (name, level) in survey.features.sorted(by: { $0.key < $1.key }) {
            let highest = (ClusterFeature.supported[name] ?? ClusterFeature.tolerated[name])?.upperBound ?? 0
            if level > highest {
                add(
                    .blocker,
                    "\(name) is \(level), and dmq has no level above \(highest); its brokers would be refused"
                )
            }
        }
    }

    private mutating func checkWayBack(_ survey: KafkaSurvey) {
        func check(_ settings: [String: String], _ subject: (kind: String, name: String)) {
            for problem in settings.compactMap(KafkaBounds.problem).sorted() {
                add(.note, "\(problem); change it before you go back", subject)
            }
        }
        for topic in survey.topics { check(topic.settings, ("topic", topic.name)) }
        for broker in survey.brokers {
            check(broker.settings.compactMapValues(\.self), ("broker", "\(broker.id)"))
        }
        let feature = ClusterFeature.groupVersionName
        guard !survey.hasKafka, survey.features[feature] == nil else { return }
        for group in survey.groups where group.type == "consumer" {
            add(
                .note, "before you go back to Kafka, run dmq cluster features --set \(feature)=1",
                ("group", group.id))
        }
    }

    private mutating func checkReplicas(_ survey: KafkaSurvey) {
        for id in survey.laggingVoters {
            add(
                .blocker, "behind the metadata log; wait before you stop another node",
                ("controller", "\(id)"))
        }
        for topic in survey.topics where !topic.isInSync {
            add(.blocker, "replicas are out of sync; wait before you stop a broker", ("topic", topic.name))
        }
    }

    private mutating func check(_ topic: KafkaSurvey.Topic) {
        let subject = (kind: "topic", name: topic.name)
        if topic.replicaCount == 1 {
            add(.difference, "one replica, so unavailable while its broker is replaced", subject)
        } else if topic.replicaCount <= topic.minimumInSync {
            add(.difference, "min.insync.replicas refuses acks=all while a broker is replaced", subject)
        }
        for (name, value) in topic.settings.sorted(by: { $0.key < $1.key }) {
            if name == "remote.storage.enable", value.lowercased() == "true" {
                add(
                    .blocker, "dmq cannot read what Kafka's tiered storage has uploaded; use a mirror",
                    subject)
                continue
            }
            do throws(SettingError) {
                let checked = try TopicSettingValues.check(
                    [(key: name, value: SettingTable.normalized(name, value, .topic))],
                    broker: SettingValues())
                for warning in checked.warnings { add(.note, "\(warning)", subject) }
            } catch {
                // Settings that depend on each other are checked one at a time here.
                if case .conflict = error { continue }
                add(.difference, "dmq ignores a setting: \(error)", subject)
            }
        }
    }

    private mutating func check(group id: String, type: String, _ survey: KafkaSurvey) {
        let subject = (kind: "group", name: id)
        switch type {
        case "", "classic", "streams": break
        case "consumer":
            guard survey.metadataVersion == MetadataVersion.standard.rawValue else { break }
            add(
                .difference, "Kafka 3.9 has only a preview of this protocol; set group.protocol=classic",
                subject)
        case "share":
            add(
                .blocker, "share groups are off until all nodes run dmq; finish and delete them",
                subject)
        default:
            add(
                .blocker, "dmq has no \(type) groups; restart the members with group.protocol=classic",
                subject)
        }
    }
}
