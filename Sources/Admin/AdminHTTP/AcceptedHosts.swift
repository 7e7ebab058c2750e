internal import Base
internal import Settings
internal import SystemIO

/// The names in the `Host` header under which the node is asked.
///
/// A page in a browser may send requests to its own name, and that name may suddenly lead to this node (DNS
/// rebinding): the browser then takes the node's answers for those of the page's server. Such a name is
/// public and none of the node's.
public struct AcceptedHosts: Sendable {
    private let names: Set<String>
    private let acceptsAll: Bool

    /// Names below these are never public.
    private static let privateSuffixes = [
        ".local", ".localhost", ".internal", ".test", ".home.arpa", ".svc", ".lan",
    ]

    /// - Parameter machine: the name of this machine.
    init(_ settings: SettingValues, machine: String) {
        let added = settings[BrokerSettings.httpHosts]
        let listeners =
            settings[BrokerSettings.listeners] + (settings[BrokerSettings.advertisedListeners] ?? [])
        acceptsAll = added.contains("*")
        names = Set(([machine] + added + listeners.map(\.address.host)).map(Self.canonical))
    }

    /// - Parameter header: with or without a port; nil for clients that send none, which no browser is.
    func accept(_ header: String?) -> Bool {
        guard let header, !acceptsAll else { return true }
        let name = Self.canonical(HostAndPort(header)?.host ?? header)
        return !name.contains(".") || HostAddress(name) != nil || names.contains(name)
            || Self.privateSuffixes.contains(where: name.hasSuffix)
    }

    private static func canonical(_ name: String) -> String {
        let lower = name.lowercased()
        return lower.hasSuffix(".") ? String(lower.dropLast()) : lower
    }
}
