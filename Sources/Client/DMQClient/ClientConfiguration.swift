public import Base
public import NodeLinks
public import Security
public import SystemIO

// Types of other modules that programs use with the client, so that `import DMQClient` is enough.
@_exported public import enum Base.LogFormat
@_exported public import enum Base.LogLevel
@_exported public import protocol Base.LogSink
@_exported public import struct Base.Logger
@_exported public import enum KafkaProtocol.APIKey
@_exported public import struct KafkaProtocol.ErrorCode
@_exported public import struct KafkaProtocol.QueueFigures
@_exported public import enum NodeLinks.LinkError
@_exported public import struct NodeLinks.NodeAddress
@_exported public import enum RecordFormat.CompressionCodec
@_exported public import class RecordFormat.Decompressor
@_exported public import struct RecordFormat.DirectoryID
@_exported public import struct RecordFormat.LeaderEpoch
@_exported public import struct RecordFormat.Offset
@_exported public import struct RecordFormat.ProducerEpoch
@_exported public import struct RecordFormat.ProducerID
@_exported public import struct RecordFormat.Record
@_exported public import struct RecordFormat.RecordHeader
@_exported public import struct RecordFormat.RecordView
@_exported public import struct RecordFormat.Timestamp
@_exported public import enum RecordFormat.TimestampType
@_exported public import struct RecordFormat.TopicID
@_exported public import struct RecordFormat.TopicPartition
@_exported public import struct RecordFormat.UniqueID
@_exported public import struct Security.AccessControlEntry
@_exported public import enum Security.AccessOperation
@_exported public import struct Security.HostPattern
@_exported public import struct Security.Principal
@_exported public import enum Security.ResourceType
@_exported public import class Security.SaslLogin
@_exported public import enum Security.SaslMechanism
@_exported public import enum Security.ScramMechanism
@_exported public import class SystemIO.TLSKeys

/// Settings of a client. Times are in milliseconds.
public struct ClientConfiguration: Sendable {
    /// `host:port` of one or more brokers of the cluster, from which the client learns about the others.
    public var bootstrapServers: [String]
    /// The client ID, which quotas and broker logs refer to.
    public var clientID: String
    /// The rack or zone of the client (`client.rack`). Consumers read there, producers with `isRackAware`
    /// write there, and dmq's brokers count the client's traffic under it.
    public var rack: String?
    /// Time-out of a request. A request that times out ends its connection. For a fetch, the time begins
    /// again with each part of its response.
    public var requestMilliseconds: Int64 = 30_000
    /// How long calls are repeated after failures that may pass.
    public var apiMilliseconds: Int64 = 60_000
    /// Time-out of a connection attempt.
    public var connectMilliseconds: Int64 = 10_000
    /// Calls that concern several brokers or partitions give up unavailable ones after this time, if the
    /// others can be reached. Enough for an election, and for a broker that restarts quickly.
    public var unavailableMilliseconds: Int64 = 3_000
    /// Whether requests are repeated when their broker has answered nothing for `unavailableMilliseconds`.
    /// For commands, whose time for all attempts is no longer than the time-out of one.
    @_spi(Commands) public var leavesSilentBrokers = false
    /// Addresses that replace the advertised ones, by node ID. Inside a container, the address that a broker
    /// advertises for the host's clients often leads nowhere.
    @_spi(Commands) public var directAddresses: [Int32: NodeAddress] = [:]
    /// The first pause after a failure. It doubles with each further failure up to the longest, and varies by
    /// 20 %, so that clients do not reconnect all at once.
    public var backoffMilliseconds: Int64 = 100
    public var longestBackoffMilliseconds: Int64 = 1_000
    /// Upper bound of a throttle time (KIP-219) that the client respects.
    public var longestThrottleMilliseconds: Int64 = 60_000
    /// Metadata is refreshed after this time.
    public var metadataAgeMilliseconds: Int64 = 300_000
    public var log = Logger.silent
    /// Receives requests and records for metrics.
    public var observer: (any ClientObserver)?
    /// The credentials for listeners with SASL; nil for listeners without. See `ClientProperties`.
    public var login: SaslLogin?
    /// Keys and certificates for listeners with TLS; nil for plain text. See `ClientProperties`.
    public var tls: TLSKeys?
    /// Called once, on the client's thread, if none of the bootstrap servers can be reached: with an address
    /// and a reason each. The client goes on trying.
    public var noBrokerReached: (@Sendable ([String]) -> Void)?

    /// - Parameter bootstrapServers: at least one `host:port`.
    public init(bootstrapServers: [String], clientID: String = "dmq") {
        self.bootstrapServers = bootstrapServers
        self.clientID = clientID
    }
}

extension ClientConfiguration {
    /// The settings of the connections to brokers.
    var links: LinkConfiguration {
        var result = LinkConfiguration(clientID: clientID)
        result.rack = rack
        result.connectMilliseconds = connectMilliseconds
        result.requestMilliseconds = requestMilliseconds
        result.hasFixedTimeOuts = true
        result.backoffMilliseconds = backoffMilliseconds
        result.longestBackoffMilliseconds = longestBackoffMilliseconds
        result.longestThrottleMilliseconds = longestThrottleMilliseconds
        result.log = log
        result.login = login
        result.tls = tls
        return result
    }
}

extension NodeAddress {
    /// Reads `host:port`, `[::1]:9092`, or a host without a port, which stands for port 9092.
    public init(_ text: String) throws(ClientError) {
        let trimmed = text.drop { $0 == " " }
        var host = trimmed[...]
        var port: UInt16 = 9092
        if let colon = trimmed.lastIndex(of: ":"), trimmed.last != "]" {
            guard let number = UInt16(trimmed[trimmed.index(after: colon)...]), number > 0 else {
                throw .badAddress(text)
            }
            port = number
            host = trimmed[..<colon]
        }
        if host.hasPrefix("["), host.hasSuffix("]") { host = host.dropFirst().dropLast() }
        if host.isEmpty || host.contains(" ") || host.contains("/") { throw .badAddress(text) }
        self.init(host: String(host), port: port)
    }
}
