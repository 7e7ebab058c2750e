/// The settings of share groups. Those that Kafka lacks begin with `dmq.`, and are off by default.
extension GroupSetting {
    public static let shareSession = GroupSetting(
        "share.session.timeout.ms", common: BrokerSettings.shareSessionMilliseconds,
        least: BrokerSettings.shareMinimumSessionMilliseconds,
        most: BrokerSettings.shareMaximumSessionMilliseconds)
    public static let shareHeartbeat = GroupSetting(
        "share.heartbeat.interval.ms", common: BrokerSettings.shareHeartbeatMilliseconds,
        least: BrokerSettings.shareMinimumHeartbeatMilliseconds,
        most: BrokerSettings.shareMaximumHeartbeatMilliseconds)
    public static let lockDuration = GroupSetting(
        "share.record.lock.duration.ms", common: BrokerSettings.shareLockMilliseconds,
        least: BrokerSettings.shareMinimumLockMilliseconds, most: BrokerSettings.shareMaximumLockMilliseconds)
    public static let deliveryLimit = GroupSetting(
        "share.delivery.count.limit", common: BrokerSettings.shareDeliveryLimit,
        least: BrokerSettings.shareMinimumDeliveryLimit, most: BrokerSettings.shareMaximumDeliveryLimit)
    public static let recordLocks = GroupSetting(
        "share.partition.max.record.locks", common: BrokerSettings.shareRecordLocks,
        least: BrokerSettings.shareMinimumRecordLocks, most: BrokerSettings.shareMaximumRecordLocks)
    public static let offsetReset = GroupSetting(
        "share.auto.offset.reset",
        .text(
            default: "latest", expected: "latest, earliest or by_duration:PnDTnHnMn.nS",
            isValid: { text, _ in ShareOffsetReset(text) != nil }),
        meaning: "where the group begins in a partition that it has not read before")
    public static let isolationLevel = GroupSetting(
        "share.isolation.level",
        .text(
            default: "read_uncommitted", expected: "read_uncommitted or read_committed",
            isValid: { text, _ in text == "read_uncommitted" || text == "read_committed" }),
        meaning: "`read_committed` withholds the records of open and aborted transactions")
    public static let renewal = GroupSetting(
        "share.renew.acknowledge.enable", .flag(default: true),
        meaning: "whether members may renew the locks of their records")
    public static let deadLetterTopic = GroupSetting(
        "errors.deadletterqueue.topic.name",
        .text(
            default: "",
            expected: "a topic name that begins with the broker's errors.deadletterqueue.topic.name.prefix"
                + " (dlq. by default), and not with __",
            isValid: { text, broker in text.isEmpty || mayTakeDeadLetters(text, broker) }),
        meaning: "the topic for records that are rejected or run out of attempts; empty: they are dropped")
    public static let deadLetterCopy = GroupSetting(
        "errors.deadletterqueue.copy.record.enable", .flag(default: false),
        meaning: "whether a dead letter has the record's key, value and headers, besides its origin")
    public static let backoff = GroupSetting(
        "dmq.share.retry.backoff.ms", .number(default: 0, 0...year),
        meaning: "milliseconds between a record's first two attempts; doubles with each further one")
    public static let maximumBackoff = GroupSetting(
        "dmq.share.retry.backoff.max.ms", .number(default: 900_000, 0...year),
        meaning: "milliseconds at which the back-off stops growing")
    public static let deliveryDelay = GroupSetting(
        "dmq.share.delivery.delay.ms", .number(default: 0, 0...year),
        meaning: "milliseconds after its timestamp before which no record is delivered")
    public static let deliverAt = GroupSetting(
        "dmq.share.deliver.at.enable", .flag(default: false),
        meaning: "whether a record waits for the time in its header `dmq-deliver-at`")
    public static let keyOrder = GroupSetting(
        "dmq.share.key.order.enable", .flag(default: false),
        meaning: "whether a record waits until all earlier records with its key are finished")
    public static let fetchLimit = GroupSetting(
        "dmq.share.fetch.max.records", .number(default: 0, 0...Int64(Int32.max)),
        meaning: "the most records that a member gets in one fetch, whatever it asks for; 0: no such limit")

    /// All settings that apply to share groups.
    public static let ofShareGroups: [GroupSetting] = [
        shareSession, shareHeartbeat, lockDuration, deliveryLimit, recordLocks, offsetReset, isolationLevel,
        renewal, deadLetterTopic, deadLetterCopy, backoff, maximumBackoff, deliveryDelay, deliverAt, keyOrder,
        fetchLimit,
    ]

    private static let year: Int64 = 365 * 86_400_000

    /// Whether the name of a topic is allowed for dead letters.
    public static func mayTakeDeadLetters(_ topic: String, _ broker: SettingValues) -> Bool {
        topic.utf8.starts(with: broker[BrokerSettings.deadLetterPrefix].utf8) && !topic.hasPrefix("__")
    }
}

/// A value of `share.auto.offset.reset`.
public enum ShareOffsetReset: Hashable, Sendable {
    case latest
    case earliest
    /// The first record that is at most this old.
    case age(milliseconds: Int64)

    /// Nil for an invalid value.
    public init?(_ text: String) {
        let prefix = "by_duration:"
        switch text {
        case "latest": self = .latest
        case "earliest": self = .earliest
        default:
            guard text.hasPrefix(prefix),
                let age = Self.milliseconds(text.dropFirst(prefix.count).uppercased())
            else { return nil }
            self = .age(milliseconds: age)
        }
    }

    /// Parses an ISO 8601 duration of days, hours, minutes and seconds.
    private static func milliseconds(_ text: String) -> Int64? {
        guard text.first == "P", text.count > 1, text.last != "T" else { return nil }
        var rest = text.dropFirst()
        var total = 0.0
        func read(_ unit: Character, _ milliseconds: Double) {
            let digits = rest.prefix { $0.isNumber || $0 == "." }
            guard rest.dropFirst(digits.count).first == unit, let number = Double(digits) else { return }
            total += number * milliseconds
            rest = rest.dropFirst(digits.count + 1)
        }
        read("D", 86_400_000)
        if rest.first == "T" {
            rest = rest.dropFirst()
            read("H", 3_600_000)
            read("M", 60_000)
            read("S", 1000)
        }
        return rest.isEmpty ? Int64(exactly: total.rounded()) : nil
    }
}
