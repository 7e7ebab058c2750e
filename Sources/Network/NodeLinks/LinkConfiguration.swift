public import Base
public import Security
public import SystemIO

/// Settings of connections to nodes. Times are in milliseconds.
public struct LinkConfiguration: Sendable {
    /// The client ID in request headers, which quotas and broker logs refer to.
    public var clientID: String
    /// The rack under which brokers count the traffic of a client.
    public var rack: String?
    /// Responses to mirrors have their own share of memory.
    public var isForMirror = false
    /// Time-out of each step of a connection attempt: connecting, ApiVersions, and each request of a login.
    /// With `hasFixedTimeOuts`, of all steps together.
    public var connectMilliseconds: Int64 = 10_000
    /// Time-out of ApiVersions, the first request of every connection.
    public var requestMilliseconds: Int64 = 30_000
    /// Whether requests other than Fetch time out even while their responses arrive, for callers that have
    /// a deadline themselves.
    public var hasFixedTimeOuts = false
    /// The first pause after a failure. It doubles with each further failure up to the longest, and varies by
    /// 20 %, so that clients do not reconnect all at once.
    public var backoffMilliseconds: Int64 = 100
    public var longestBackoffMilliseconds: Int64 = 1_000
    /// Upper bound of a throttle time (KIP-219) that the client respects.
    public var longestThrottleMilliseconds: Int64 = 60_000
    public var log = Logger.silent
    /// The credentials for listeners with SASL; nil for listeners without.
    public var login: SaslLogin?
    /// For listeners with TLS; nil for plain text.
    public var tls: TLSKeys?
    /// For connections between nodes: their cluster. Each connection then checks which node has answered.
    public var clusterID: String?

    public init(clientID: String) { self.clientID = clientID }

    /// The same with a logger.
    public func logging(to log: Logger) -> LinkConfiguration {
        var result = self
        result.log = log.named("links")
        return result
    }
}

/// Host and port of a listener.
public struct NodeAddress: Hashable, Sendable, CustomStringConvertible {
    /// A host name or an IP address; IPv6 addresses are written without brackets.
    public let host: String
    public let port: UInt16

    public init(host: String, port: UInt16) {
        self.host = host
        self.port = port
    }

    public var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }
}
