/// Harmless values that Kafka takes and that are outside dmq's bounds. Each is replaced by the value that
/// means the same or is nearest, so the code that reads a setting can rely on its bounds.
enum SubstituteValues {
    struct Rule: Sendable {
        let given: ClosedRange<Int64>
        let used: Int64
        let names: [String]

        init(_ given: ClosedRange<Int64>, _ used: Int64, _ names: String...) {
            self.given = given
            self.used = used
            self.names = names
        }
    }

    private static let mebibyte: Int64 = 1 << 20
    private static let largest = Int64(Int32.max)

    static let rules = [
        // These mean "no limit" or "off".
        Rule(
            Int64.min ... -2, -1, "retention.bytes", "log.retention.bytes", "log.retention.ms",
            "log.retention.minutes", "log.retention.hours", "metadata.max.retention.bytes",
            "metadata.max.retention.ms", "connections.max.idle.ms"),
        Rule(Int64.min...0, -1, "queued.max.request.bytes"),
        Rule(
            Int64.min ... -1, 0, "connections.max.reauth.ms", "group.initial.rebalance.delay.ms",
            "group.min.session.timeout.ms"),
        // These only tune buffers, pauses and threads.
        Rule(
            0...0, 1, "replica.fetch.max.bytes", "replica.fetch.response.max.bytes",
            "controller.quorum.election.backoff.max.ms"),
        Rule(
            Int64.min...0, 1, "replica.fetch.min.bytes", "replica.fetch.wait.max.ms",
            "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
            "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
        Rule(
            1...mebibyte, mebibyte, "offsets.topic.segment.bytes", "transaction.state.log.segment.bytes",
            "share.coordinator.state.topic.segment.bytes", "queued.max.request.bytes"),
        Rule(1...1024, 1024, "socket.request.max.bytes", "sasl.server.max.receive.size"),
        Rule(0...4096, 4096, "log.cleaner.io.buffer.size"),
        Rule(64...largest, 64, "log.cleaner.threads"),
        Rule(1024...largest, 1024, "num.replica.fetchers"),
        Rule(1000...largest, 1000, "quota.window.num", "controller.quota.window.num"),
        Rule(3600...largest, 3600, "quota.window.size.seconds", "controller.quota.window.size.seconds"),
        // Kafka writes no periodic checkpoints then. Compaction needs them here.
        Rule(
            0...0, 60_000, "log.flush.offset.checkpoint.interval.ms",
            "log.flush.start.offset.checkpoint.interval.ms"),
        Rule(Int64.min...0, 60_000, "replica.high.watermark.checkpoint.interval.ms"),
    ]

    /// Lists from which Kafka removes repeated words.
    private static let sets = [
        "cleanup.policy", "log.cleanup.policy", "process.roles", "log.dir", "log.dirs",
    ]

    /// Lists that may end with a comma: the maps in every release of Kafka, and the others in Kafka 3.
    static let listsWithSpareCommas = [
        "listener.security.protocol.map", "max.connections.per.ip.overrides", "listeners",
        "advertised.listeners", "controller.listener.names",
    ]

    /// Fractions for which any positive value works in Kafka.
    private static let fractions = [
        "log.cleaner.io.buffer.load.factor", "log.cleaner.io.max.bytes.per.second",
    ]

    /// Whether an empty value in a file counts as not set. Templates leave the secrets that they do not need
    /// empty. A listener's empty key or certificate is not among them: the general one would take its place.
    /// Nor are trusted certificates, without which the system's authorities would be trusted.
    static func mayBeEmpty(_ setting: SettingDescriptor) -> Bool {
        let name = setting.name
        return setting.isSensitive && name != "ssl.truststore.certificates"
            && (name.hasPrefix("ssl.") || name.hasSuffix(".password") || name.hasPrefix("delegation."))
    }

    /// The value that applies in place of `given`; nil if that is valid, or is to be refused.
    static func text(for given: String, of setting: SettingDescriptor) -> String? {
        if listsWithSpareCommas.contains(setting.name), trimmed(given).hasSuffix(",") {
            return setting.text(fromStored: given)
        }
        if setting.bounds.contains(given) { return nil }
        if sets.contains(setting.name) { return setting.text(fromStored: given) }
        if fractions.contains(setting.name), case .numbers(let range) = setting.bounds,
            let number = Double(trimmed(given)), number > 0, number < range.lowerBound
        {
            return "\(range.lowerBound)"
        }
        guard let number = Int64(trimmed(given)) else { return nil }
        return rules.first { $0.given ~= number && $0.names.contains(setting.name) }.map { "\($0.used)" }
    }
}
