import Settings
import SystemIO

/// The host of a listener for which the user names none: the default of `listeners`, and `--listen PORT`.
///
/// Such a listener has no logins, so it serves only this machine. It serves all addresses if another setting
/// shows that the node is meant for a network, and in the image, where the published ports decide.
enum DefaultHost {
    static let local = "127.0.0.1"

    /// Whether a value of `--listen` has no host, not even an empty one.
    static func applies(toOption text: String) -> Bool { !text.contains(":") }

    /// Returns the settings with the host that the node needs in place of `local`.
    /// - Parameter listenOptions: the values of `--listen`, each of which has become one listener.
    static func resolved(in settings: SettingValues, listenOptions: [String]) -> SettingValues {
        let isDefault: [Bool] =
            listenOptions.isEmpty ? [!settings.isSet(BrokerSettings.listeners)] : listenOptions.map(applies)
        let host: String = neededHost(settings)
        guard isDefault.contains(true), host != local else { return settings }
        let listeners: [String] = zip(settings[BrokerSettings.listeners], isDefault).map { given, isDefault in
            "\(given.name)://\(isDefault ? HostAndPort(host: host, port: given.address.port) : given.address)"
        }
        var texts = settings.texts(in: .commandLine)
        texts[BrokerSettings.listeners.name] = listeners.joined(separator: ",")
        return settings.replacing(.commandLine, with: texts).values
    }

    /// Empty, for all addresses, if the node advertises an address beyond loopback or has a controller there.
    /// Otherwise the loopback address at which the settings say that the node is reached.
    private static func neededHost(_ settings: SettingValues) -> String {
        let voters = settings[BrokerSettings.quorumVoters]
        var own: [HostAndPort] = (settings[BrokerSettings.advertisedListeners] ?? []).map(\.address)
        own += voters.filter { $0.nodeID == settings[BrokerSettings.nodeID] }.map(\.address)
        let all: [HostAndPort] = own + voters.map(\.address) + settings[BrokerSettings.quorumBootstrapServers]
        let isLocal: Bool = all.allSatisfy {
            $0.host == "localhost" || HostAddress($0.host)?.isLoopback == true
        }
        guard isLocal, !ImageVariables.isInImage else { return "" }
        return own.first { $0.host != "localhost" }?.host ?? local
    }
}
