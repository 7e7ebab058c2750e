internal import Base
internal import Coordinators
package import Settings

/// Which clients are to push which metrics, and how often: a config resource of the type "client-metrics".
package struct MetricsSubscription {
    /// The properties of a client that `match` may name.
    package static let selectors = [
        "client_instance_id", "client_id", "client_software_name", "client_software_version",
        "client_source_address", "client_source_port",
    ]

    package let metrics: [String]
    package let milliseconds: Int
    /// They match in linear time, whatever text a client chooses.
    private var patterns: NameDictionary<TopicPattern> = [:]

    /// - Throws: the first name or value that is refused.
    package init(_ values: [String: String]) throws(SettingError) {
        for name in values.keys.sorted() {
            guard let descriptor = ClientMetricsSettings.descriptor(name) else {
                throw .unserved(name: name, reason: "a subscription has metrics, interval.ms and match only")
            }
            try descriptor.check(values[name] ?? "")
        }
        let (interval, match) = (ClientMetricsSettings.interval, ClientMetricsSettings.match)
        metrics = [String](settingText: values[ClientMetricsSettings.metrics.name] ?? "") ?? []
        milliseconds = Int(settingText: values[interval.name] ?? "") ?? interval.defaultValue
        for entry in [String](settingText: values[match.name] ?? "") ?? [] {
            let parts = entry.split(separator: "=").compactMap { String(settingText: String($0)) }
            guard parts.count == 2, Self.selectors.contains(parts[0]) else {
                throw .invalid(
                    name: match.name, value: entry,
                    expected: "SELECTOR=EXPRESSION with one of " + Self.selectors.joined(separator: ", "))
            }
            do {
                patterns[parts[0]] = try TopicPattern(parts[1])
            } catch {
                throw .invalid(name: match.name, value: entry, expected: "a regular expression: \(error)")
            }
        }
    }

    /// - Parameter client: the values of the selectors.
    package mutating func matches(_ client: [String: String]) -> Bool {
        client.allSatisfy { patterns[$0.key]?.matches($0.value) ?? true }
    }
}
