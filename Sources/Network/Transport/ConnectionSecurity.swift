public import SystemIO

/// What a connection needs for TLS.
public struct ConnectionSecurity: Sendable {
    public let context: TLSContext
    /// The host name or address that the server's certificate must match; nil on the server side.
    public let hostName: String?

    public init(_ context: TLSContext, hostName: String? = nil) {
        self.context = context
        self.hostName = hostName
    }
}
