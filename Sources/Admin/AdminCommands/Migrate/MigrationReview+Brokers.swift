import Base
import Settings

/// The settings and plug-ins of Kafka's brokers.
extension MigrationReview {
    /// Settings whose defaults may differ in a way that users notice, each with the keys that override it.
    static let noticeableDefaults: [(name: String, overrides: [String])] = [
        ("default.replication.factor", []), ("log.dir", ["log.dirs"]),
        ("log.retention.hours", ["log.retention.minutes", "log.retention.ms"]),
        ("log.message.timestamp.after.max.ms", []), ("min.insync.replicas", []),
        ("replica.lag.time.max.ms", []),
    ]

    /// Settings with Java classes that a broker starts without.
    private static let optionalPlugins = [
        "client.quota.callback.class", "group.consumer.assignors", "group.streams.assignors",
        "group.streams.topology.description.plugin.class", "kafka.metrics.reporters", "metric.reporters",
        "remote.log.storage.manager.class.name", "replica.selector.class", "security.providers",
    ]

    /// Kafka's defaults that a broker relies on, and that dmq must be given to behave alike.
    static func keptDefaults(of broker: KafkaSurvey.Broker) -> [(name: String, kafka: String, own: String)] {
        let values = SettingValues()
        var kept: [(name: String, kafka: String, own: String)] = []
        for (name, overrides) in noticeableDefaults where overrides.allSatisfy({ broker.value($0) == nil }) {
            if let kafka = broker.defaults[name], let own = values.text(name), kafka != own {
                kept.append((name, kafka, own))
            }
        }
        return kept
    }

    mutating func check(_ broker: KafkaSurvey.Broker) {
        let subject = (kind: "broker", name: "\(broker.id)")
        var ignored: [String] = []
        for (name, value) in broker.settings.sorted(by: { $0.key < $1.key }) {
            if let (severity, text) = Self.pluginProblem(name, value) {
                add(severity, text, subject)
            } else if let value, let error = Self.startError(name, value) {
                add(.blocker, "dmq would not start: \(error)", subject)
            } else if let value {
                let review = SettingsReview(file: nil, commandLine: [(key: name, value: value)])
                switch review.errors.first {
                case .unserved(_, let reason)?: add(.difference, "\(name) has no effect: \(reason)", subject)
                case .unknown?, .misplaced?: ignored.append(name)
                default: if !review.warnings.isEmpty { ignored.append(name) }
                }
            }
        }
        if !ignored.isEmpty { add(.note, "dmq ignores \(ignored.joined(separator: ", "))", subject) }
        for name in broker.dynamicNames.sorted() {
            // The secrets of stores can change at run time, but a node needs them in its file to start.
            guard let setting = SettingTable.descriptor(name, .broker),
                setting.updateMode == .readOnly || setting.isSensitive
            else { continue }
            // Clients lose their way in if a listener or its security changes.
            let isAccess = ["listener", "advertised.", "sasl.", "ssl."].contains(where: name.hasPrefix)
            add(
                isAccess ? .blocker : .difference,
                "\(name) was set at run time, and dmq needs it in the file; move it there", subject)
        }
        let known = broker.settings.compactMapValues { $0 }.filter {
            Self.startError($0.key, $0.value) == nil
        }
        let safeguards = SafeguardReview(SettingValues().replacing(.file, with: known).values)
        for text in safeguards.unmet(known.map { GivenSetting($0.key, $0.value) }).sorted() {
            add(.blocker, "dmq would not start: \(text)", subject)
        }
        for (name, kafka, own) in Self.keptDefaults(of: broker) {
            add(
                .difference, "the default of \(name) is \(own), not \(kafka); the steps keep Kafka's", subject
            )
        }
    }

    private static func pluginProblem(_ name: String, _ value: String?) -> (
        MigrationFinding.Severity, String
    )? {
        if name == "config.providers", value != "" {
            return (.blocker, "dmq does not expand the variables of config.providers; write the values out")
        }
        guard optionalPlugins.contains(name), let value else { return nil }
        let foreign = value.split { $0 == "," || $0 == " " }
            .filter { $0.contains(".") && !$0.hasPrefix("org.apache.kafka.") }
        if foreign.isEmpty { return nil }
        return (.difference, "dmq does not run the plug-in \(foreign.joined(separator: ", ")) of \(name)")
    }

    /// The error of a broker whose file has this line. Conflicts need other lines, and do not count.
    private static func startError(_ name: String, _ value: String) -> SettingError? {
        var line = name + "="
        for character in value {
            line += character == "\\" ? "\\\\" : character.isNewline ? " " : String(character)
        }
        guard case .inFile(_, let error)? = SettingsReview(file: Array(line.utf8)).errors.first else {
            return nil
        }
        return error
    }
}
