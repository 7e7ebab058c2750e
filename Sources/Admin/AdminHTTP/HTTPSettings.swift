public import Settings
internal import SystemIO

/// What bounds the HTTP interface.
public struct HTTPSettings: Sendable {
    /// `dmq.http.max.connections`.
    public var connectionCount: Int
    /// `dmq.http.request.max.bytes`: of a request's body.
    public var bodyByteCount: Int
    /// `dmq.http.idle.timeout.ms`.
    public var idleMilliseconds: Int64
    /// `dmq.http.request.timeout.ms`.
    public var requestMilliseconds: Int64

    /// `dmq.http.console.enabled`.
    public var hasConsole: Bool
    /// With `dmq.http.allowed.hosts`.
    public var hosts: AcceptedHosts

    public init(_ settings: SettingValues) {
        connectionCount = settings[BrokerSettings.httpConnections]
        bodyByteCount = settings[BrokerSettings.httpRequestBytes]
        idleMilliseconds = settings[BrokerSettings.httpIdleMilliseconds]
        requestMilliseconds = settings[BrokerSettings.httpRequestMilliseconds]
        hasConsole = settings[BrokerSettings.consoleEnabled]
        hosts = AcceptedHosts(settings, machine: Machine.hostName)
    }
}
