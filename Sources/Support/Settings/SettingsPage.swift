internal import Base

/// Generates the tables of docs/reference/configuration.md from the table of settings.
///
/// Only the text between a line `<!-- table: NAME -->` and the next line `<!-- end -->` is replaced.
public enum SettingsPage {
    /// A default that is not Kafka's.
    public struct Difference: Sendable {
        public let name: String
        /// Kafka's default, as Kafka writes it.
        public let kafka: String
        public let reason: String
    }

    /// The defaults that differ from those of Kafka 4.3, with the reasons.
    public static let differences: [Difference] = [
        Difference(name: "process.roles", kafka: "", reason: "a node without settings is a whole cluster"),
        Difference(name: "node.id", kafka: "-1", reason: "a node without settings works"),
        Difference(name: "broker.id", kafka: "-1", reason: "not set"),
        Difference(name: "listeners", kafka: "PLAINTEXT://:9092", reason: "the default has no logins"),
        Difference(name: "log.dir", kafka: "/tmp/kafka-logs", reason: "/tmp is emptied by many systems"),
        Difference(name: "retention.ms", kafka: "604800000", reason: "two weeks survive a holiday"),
        Difference(name: "log.retention.hours", kafka: "168", reason: "two weeks survive a holiday"),
        Difference(name: "offsets.retention.minutes", kafka: "10080", reason: "as long as the records"),
        Difference(
            name: "group.share.max.record.lock.duration.ms", kafka: "60000",
            reason: "librdkafka cannot renew a lock, so it must cover the longest job"),
        Difference(
            name: "controller.quorum.election.timeout.ms", kafka: "1000", reason: "faster elections"),
        Difference(
            name: "controller.quorum.election.backoff.max.ms", kafka: "1000",
            reason: "faster elections"),
        Difference(
            name: "controller.quorum.fetch.timeout.ms", kafka: "2000",
            reason: "a failed controller is replaced within a second"),
        Difference(
            name: "controller.quorum.request.timeout.ms", kafka: "2000",
            reason: "matches the fetch time-out"),
        Difference(
            name: "metadata.log.segment.bytes", kafka: "1073741824",
            reason: "records that a snapshot covers are only deleted in whole segments"),
        Difference(name: "remote.log.storage.system.enable", kafka: "false", reason: "the URL is enough"),
        Difference(
            name: "remote.log.manager.task.interval.ms", kafka: "30000",
            reason: "closed segments reach the bucket sooner"),
        Difference(
            name: "min.insync.replicas", kafka: "1",
            reason: "acknowledged records are on two machines if the topic is replicated"),
        Difference(
            name: "default.replication.factor", kafka: "1",
            reason: "topics are replicated if there are several brokers"),
        Difference(
            name: "offsets.topic.replication.factor", kafka: "3",
            reason: "a cluster of fewer than three brokers works"),
        Difference(
            name: "transaction.state.log.replication.factor", kafka: "3",
            reason: "a cluster of fewer than three brokers works"),
        Difference(
            name: "transaction.state.log.min.isr", kafka: "2",
            reason: "a cluster of fewer than three brokers works"),
        Difference(
            name: "share.coordinator.state.topic.replication.factor", kafka: "3",
            reason: "a cluster of fewer than three brokers works"),
        Difference(
            name: "share.coordinator.state.topic.min.isr", kafka: "2",
            reason: "a cluster of fewer than three brokers works"),
        Difference(
            name: "replica.lag.time.max.ms", kafka: "30000",
            reason: "a stalled follower delays producers for ten seconds instead of thirty"),
        Difference(
            name: "replica.fetch.max.bytes", kafka: "1048576",
            reason: "two of librdkafka's largest batches fit in one fetch, which saves CPU time"),
        Difference(
            name: "replica.high.watermark.checkpoint.interval.ms", kafka: "5000",
            reason: "high watermarks are written with the other checkpoints, which sync all logs"),
        Difference(
            name: "socket.send.buffer.bytes", kafka: "102400",
            reason: "records are sent with fewer system calls"),
        Difference(
            name: "socket.receive.buffer.bytes", kafka: "102400",
            reason: "the kernel adapts the buffer to the connection"),
        Difference(name: "sasl.enabled.mechanisms", kafka: "GSSAPI", reason: impliedKerberos),
        Difference(
            name: "sasl.mechanism.inter.broker.protocol", kafka: "GSSAPI", reason: impliedKerberos),
        Difference(
            name: "sasl.mechanism.controller.protocol", kafka: "GSSAPI", reason: impliedKerberos),
        Difference(
            name: "security.inter.broker.protocol", kafka: "PLAINTEXT",
            reason: "a node with one listener uses it, whatever its protocol"),
    ]

    private static let impliedKerberos =
        "SCRAM needs no KDC; a JAAS entry for GSSAPI switches Kerberos on"

    /// The names of all tables.
    public static let tables = ["topic", "broker", "differences", "unserved"]

    /// - Parameter table: one of `tables`.
    /// - Returns: Markdown with a line end after every line.
    public static func text(of table: String) -> String {
        switch table {
        case "topic": topicTable()
        case "broker": BrokerSettings.families.map(familyText).joined(separator: "\n")
        case "differences": differencesTable()
        case "unserved": unservedTable()
        default: invariantFailed("there is no table \(table)")
        }
    }

    /// Returns `page` with all its tables regenerated.
    public static func updated(_ page: String) -> String {
        var result: [Substring] = []
        var isOld = false
        for line in page.split(separator: "\n", omittingEmptySubsequences: false) {
            if line == "<!-- end -->" { isOld = false }
            if !isOld { result.append(line) }
            for table in tables where line == "<!-- table: \(table) -->" {
                isOld = true
                let text = text(of: table)
                result += [""] + text.split(separator: "\n", omittingEmptySubsequences: false)
            }
        }
        return result.joined(separator: "\n")
    }

    private static func topicTable() -> String {
        var text =
            "| key | default | values | for all topics of a broker | meaning |\n| --- | --- | --- | --- |"
            + " --- |\n"
        for setting in TopicSettings.all {
            let keys = setting.synonyms.map { "`\($0.name)`" }.joined(separator: ", ")
            text += row([key(setting), shown(setting), values(setting), keys, meaning(setting)])
        }
        return text
    }

    private static func familyText(_ family: SettingFamily) -> String {
        var text = "### \(family.title)\n\n"
        if !family.introduction.isEmpty { text += family.introduction.replacing("\n", with: " ") + "\n\n" }
        text += "| key | default | values | change | meaning |\n| --- | --- | --- | --- | --- |\n"
        for setting in family.settings {
            let mode = setting.updateMode?.rawValue ?? ""
            text += row([key(setting), shown(setting), values(setting), mode, meaning(setting)])
        }
        return text
    }

    private static func differencesTable() -> String {
        var text = "| key | dmq | Kafka | because |\n| --- | --- | --- | --- |\n"
        for difference in differences {
            let setting =
                SettingTable.descriptor(difference.name, .topic)
                ?? SettingTable.descriptor(difference.name, .broker)
            guard let setting else { invariantFailed("there is no setting \(difference.name)") }
            let kafka = setting.readable(difference.kafka) ?? difference.kafka
            text += row([key(setting), shown(setting), kafka, difference.reason])
        }
        return text
    }

    private static func unservedTable() -> String {
        func unless(_ values: [String]) -> String {
            ", unless it is " + values.map { $0.isEmpty ? "empty" : $0 }.joined(separator: " or ")
        }
        let inFiles = "ignored in a file, "
        var text = "| key | of | what happens | because |\n| --- | --- | --- | --- |\n"
        for entry in UnservedKey.all {
            let treatment =
                switch entry.treatment {
                case .ignored: "ignored"
                case .refused: inFiles + "error elsewhere"
                case .refusedUnless(let values): inFiles + "error elsewhere" + unless(values)
                case .guarding(let values): "error" + unless(values)
                }
            text += row([
                "`\(entry.name)\(entry.isPrefix ? "*" : "")`", entry.scope.name, treatment, entry.reason,
            ])
        }
        return text
    }

    private static func meaning(_ setting: SettingDescriptor) -> String {
        IdleSettings.reason(setting).map { "not applicable: \($0)" } ?? setting.meaning
    }

    private static func key(_ setting: SettingDescriptor) -> String { "`\(setting.name)`" }

    private static func shown(_ setting: SettingDescriptor) -> String {
        guard let text = setting.defaultText else { return "" }
        return setting.readable(text) ?? text
    }

    /// The cell of the "values" column: the type or the allowed words, the unit and the bounds.
    private static func values(_ setting: SettingDescriptor) -> String {
        let isPlain = setting.type == .string && setting.form == "text"
        var text = setting.type == .string && !isPlain ? setting.form : setting.type.name
        if setting.unit != .none { text += ", \(setting.unit.rawValue)" }
        if let bounds = setting.bounds.text { text += ", \(bounds)" }
        return text
    }

    private static func row(_ cells: [String]) -> String {
        "|" + cells.map { $0.isEmpty ? " |" : " \($0.replacing("|", with: "\\|")) |" }.joined() + "\n"
    }
}
