import Settings

/// The host of a listener for which the user names none: the default of `listeners`, and `--listen PORT`.
///
/// Such a listener has no logins, so it serves only this machine. It serves all addresses if another setting
/// shows that the node is meant for a network, and in the image, where the published ports decide.
enum DefaultHost {
    static let local = "127.0.0.1"

    /// Whether a value of `--listen` has no host, not even an empty one.
    static func applies(toOption text: String) -> Bool { !text.contains(":") }

    /// Returns the settings with all addresses in place of the default host, if the node is for a network.
    /// - Parameter listenOptions: the values of `--listen`, each of which has become one listener.
    static func resolved(in settings: SettingValues, listenOptions: [String]) -> SettingValues {
        let isDefault: [Bool] =
            listenOptions.isEmpty ? [!settings.isSet(BrokerSettings.listeners)] : listenOptions.map(applies)
        guard isDefault.contains(true), ImageVariables.isInImage || namesOtherHost(settings) else {
            return settings
        }
        let listeners: [String] = zip(settings[BrokerSettings.listeners], isDefault).map { given, isDefault in
            "\(given.name)://" + (isDefault ? ":\(given.address.port)" : "\(given.address)")
        }
        var texts = settings.texts(in: .commandLine)
        texts[BrokerSettings.listeners.name] = listeners.joined(separator: ",")
        return settings.replacing(.commandLine, with: texts).values
    }

    /// Whether the node advertises another address than the local one, or has a controller there.
    private static func namesOtherHost(_ settings: SettingValues) -> Bool {
        var addresses: [HostAndPort] = settings[BrokerSettings.quorumBootstrapServers]
        addresses += settings[BrokerSettings.quorumVoters].map(\.address)
        addresses += (settings[BrokerSettings.advertisedListeners] ?? []).map(\.address)
        return addresses.contains { $0.host != local && $0.host != "localhost" }
    }
}
