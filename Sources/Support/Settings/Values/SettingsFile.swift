internal import Base

/// Validated keys and values from a file, a command line or a request, with warnings about them.
public struct CheckedSettings: Sendable {
    /// The values by name. Each is valid individually; they may still conflict.
    public internal(set) var values: [String: String] = [:]
    public internal(set) var warnings: [SettingWarning] = []
}

extension SettingValues {
    /// The size limit for a `server.properties`; Kafka's sample file has 7 KiB.
    public static let maximumFileByteCount = 1 << 20

    /// Reads the settings with which a node starts from its file and its command line.
    ///
    /// - Parameters:
    ///   - file: the content of a `server.properties`, read by Kafka's rules; nil: none.
    ///   - commandLine: the pairs of `--set key=value`, in order; values may have units (`14d`, `1GiB`). If a
    ///     key is repeated, the last value applies. An unknown key is an error.
    /// - Throws: all errors, not only the first.
    public static func starting(
        file: [UInt8]?, commandLine: [(key: String, value: String)] = []
    ) throws(SettingErrors) -> (values: SettingValues, warnings: [SettingWarning]) {
        let review = SettingsReview(file: file, commandLine: commandLine)
        if review.errors.isEmpty { return (review.values, review.warnings) }
        throw SettingErrors(errors: review.errors)
    }

    /// Limits the errors that are collected, because each needs a search for the most similar known key.
    private static let maximumErrorCount = 50

    static func check(
        _ entries: [(key: String, value: String)], _ errors: inout [SettingError]
    ) -> CheckedSettings {
        var result = CheckedSettings()
        for (name, value) in entries where errors.count < maximumErrorCount {
            do throws(SettingError) {
                switch try SettingTable.meaning(of: name, value: value, .broker) {
                case .ignored(let reason):
                    result.warnings.append(SettingWarning(name: name, reason: reason))
                case .substituted(let text, let reason):
                    result.values[name] = text
                    result.warnings.append(SettingWarning(.substituted, name: name, reason: reason))
                case .setting(let descriptor):
                    if let reason = IdleSettings.reason(descriptor) {
                        result.warnings.append(SettingWarning(name: name, reason: reason))
                    }
                    result.values[name] = try descriptor.text(fromCommandLine: value)
                }
            } catch {
                errors.append(error)
            }
        }
        return result
    }

    /// Values that contradict each other, though each is valid by itself.
    func conflicts() -> [SettingError] {
        var found: [SettingError] = []
        func check(_ isGood: Bool, _ text: @autoclosure () -> String) {
            if !isGood { found.append(.conflict(text())) }
        }
        if isSet(named: BrokerSettings.nodeID.name), let other = self[BrokerSettings.brokerID] {
            check(
                self[BrokerSettings.nodeID] == other,
                "node.id is \(self[BrokerSettings.nodeID]) and broker.id \(other); remove broker.id")
        }
        check(
            self[BrokerSettings.heartbeatMilliseconds] < self[BrokerSettings.sessionMilliseconds],
            "broker.heartbeat.interval.ms (\(self[BrokerSettings.heartbeatMilliseconds])) must be below"
                + " broker.session.timeout.ms (\(self[BrokerSettings.sessionMilliseconds])); lower it")
        check(
            self[BrokerSettings.groupMinimumSessionMilliseconds]
                <= self[BrokerSettings.groupMaximumSessionMilliseconds],
            "group.min.session.timeout.ms (\(self[BrokerSettings.groupMinimumSessionMilliseconds])) is above"
                + " group.max.session.timeout.ms"
                + " (\(self[BrokerSettings.groupMaximumSessionMilliseconds])); lower it")
        let lags = [
            TopicSettings.minimumCompactionLagMilliseconds, TopicSettings.maximumCompactionLagMilliseconds,
        ].map { self[$0] }
        check(
            lags[0] <= lags[1],
            "log.cleaner.min.compaction.lag.ms (\(lags[0])) is above log.cleaner.max.compaction.lag.ms"
                + " (\(lags[1])); lower it")
        if self[BrokerSettings.authorizer] != .off {
            for name in superUserNames {
                check(
                    name.contains(":") && !name.hasPrefix(":"),
                    "super.users has \(quotedText(name)), which is not a principal; write it as in User:admin"
                )
            }
        }
        return found
    }

    /// The log directories as configured. Relative paths start at the node's working directory.
    public var logDirectoryPaths: [String] {
        self[BrokerSettings.logDirectories] ?? self[BrokerSettings.logDirectory]
    }
}
