/// Settings for listeners, sockets, and limits on connections and requests.
extension BrokerSettings {
    public static let listeners = BrokerSetting<[ListenerAddress]>(
        "listeners",
        default: [ListenerAddress(name: "PLAINTEXT", address: HostAndPort(host: "127.0.0.1", port: 9092))],
        .notEmpty,
        meaning: "the addresses on which the node listens, each as `NAME://HOST:PORT`; an empty"
            + " host means all addresses of the machine, port 0 any free port. The default has all addresses"
            + " in the image, and if `advertised.listeners` or the addresses of the controllers name a host"
            + " other than `localhost` or a loopback address")
    public static let advertisedListeners = BrokerSetting<[ListenerAddress]?>(
        "advertised.listeners", default: nil,
        meaning: "the addresses that the node publishes for clients and other nodes to connect to;"
            + " if not set, `listeners`, with the machine's name for empty and wildcard hosts")
    public static let securityProtocolMap = BrokerSetting<[ListenerProtocol]>(
        "listener.security.protocol.map",
        default: SecurityProtocol.allCases.map { ListenerProtocol(name: $0.rawValue, $0) },
        meaning: "the security protocol of each listener, as `NAME:PROTOCOL`; a controller"
            + " listener without an entry uses PLAINTEXT")
    public static let interBrokerListenerName = BrokerSetting<ListenerName?>(
        "inter.broker.listener.name", default: nil,
        meaning: "the listener for connections between brokers; if not set, the first advertised one"
            + " with `security.inter.broker.protocol`, or else with PLAINTEXT, or else of any protocol")
    public static let controllerListenerNames = BrokerSetting<[ListenerName]>(
        "controller.listener.names", default: [],
        meaning: "the names of the controller's listeners; this node connects to the first of them on other"
            + " nodes; if not set, `inter.broker.listener.name`, or else the first listener")
    public static let socketSendBufferBytes = BrokerSetting<Int>(
        "socket.send.buffer.bytes", default: 4 << 20, .atLeast(1, or: -1), .bytes,
        meaning: "the size in bytes of the kernel's send buffer for each connection; -1: the kernel chooses")
    public static let socketReceiveBufferBytes = BrokerSetting<Int>(
        "socket.receive.buffer.bytes", default: -1, .atLeast(1, or: -1), .bytes,
        meaning:
            "the size in bytes of the kernel's receive buffer for each connection; -1: the kernel chooses")
    public static let socketRequestMaximumBytes = BrokerSetting<Int>(
        "socket.request.max.bytes", default: 100 << 20, .atLeast(1024), .bytes,
        meaning: "the maximum size in bytes of a request; a larger one closes its connection"
            + " before memory is allocated for it")
    public static let socketListenBacklog = BrokerSetting<Int>(
        "socket.listen.backlog.size", default: 50, .atLeast(1),
        meaning: "the number of connections that may wait to be accepted on a listener; the"
            + " kernel's somaxconn also limits it")
    public static let maximumConnections = BrokerSetting<Int>(
        "max.connections", default: Int(Int32.max), .atLeast(0), .none, .clusterWide,
        meaning: "the maximum number of connections to the node; further ones are closed, except"
            + " on controller listeners and a separate inter-broker listener")
    public static let maximumConnectionsPerAddress = BrokerSetting<Int>(
        "max.connections.per.ip", default: Int(Int32.max), .atLeast(0), .none, .clusterWide,
        meaning: "the maximum number of connections from one IP address; further ones are closed at once")
    public static let connectionLimits = BrokerSetting<[ConnectionLimit]>(
        "max.connections.per.ip.overrides", default: [], .any, .none, .clusterWide,
        meaning: "limits that replace `max.connections.per.ip` for single addresses or hosts, each"
            + " as `HOST:COUNT`")
    public static let exemptHosts = BrokerSetting<[String]>(
        "dmq.connections.exempt.hosts", default: [],
        meaning: "addresses or host names that are exempt from all connection limits")
    public static let maximumConnectionRate = BrokerSetting<Int>(
        "max.connection.creation.rate", default: Int(Int32.max), .atLeast(1), .none, .clusterWide,
        meaning: "the maximum number of connections that the node accepts per second; further ones wait")
    public static let connectionsMaximumIdleMilliseconds = BrokerSetting<Int64>(
        "connections.max.idle.ms", default: 600_000, .atLeast(1, or: -1), .milliseconds,
        meaning: "a connection that is idle for this many milliseconds is closed; -1: never")
    public static let connectionsMaximumStallMilliseconds = BrokerSetting<Int64>(
        "dmq.connections.max.stall.ms", default: 600_000, .atLeast(1_000, or: -1), .milliseconds,
        meaning: "a connection is closed if its client reads nothing of a pending response for"
            + " this many milliseconds; -1: never")
    public static let queuedMaximumRequests = BrokerSetting<Int>(
        "queued.max.requests", default: 500, .atLeast(1),
        meaning: "the maximum number of requests in flight on one connection; at the limit, the"
            + " node stops reading from that connection, unless its records wait for a bucket")
    public static let queuedMaximumRequestBytes = BrokerSetting<Int64>(
        "queued.max.request.bytes", default: -1, .atLeast(1 << 20, or: -1), .bytes,
        meaning: "a second limit in bytes on the memory for requests; the smaller of this and"
            + " `dmq.request.memory.bytes` applies; -1: no second limit")

    public static let requestElements = BrokerSetting<Int>(
        "dmq.request.max.elements", default: 1 << 18, .atLeast(1000),
        meaning: "the maximum total number of topics, partitions, keys and other list elements in one"
            + " request; a request with more closes its connection before memory is allocated for them")

    static let network = SettingFamily(
        title: "Listeners and connections",
        introduction: """
            Each listener serves both the Kafka protocol and HTTP. Its security protocol is PLAINTEXT, SSL,
            SASL_PLAINTEXT or SASL_SSL. With the prefix `listener.name.NAME.`, `max.connections` and
            `max.connection.creation.rate` are further limits for that listener.
            """,
        settings: [
            listeners.descriptor, advertisedListeners.descriptor, securityProtocolMap.descriptor,
            interBrokerListenerName.descriptor, controllerListenerNames.descriptor,
            socketSendBufferBytes.descriptor, socketReceiveBufferBytes.descriptor,
            socketRequestMaximumBytes.descriptor, socketListenBacklog.descriptor,
            maximumConnections.descriptor, maximumConnectionsPerAddress.descriptor,
            connectionLimits.descriptor, exemptHosts.descriptor, maximumConnectionRate.descriptor,
            connectionsMaximumIdleMilliseconds.descriptor,
            connectionsMaximumStallMilliseconds.descriptor, queuedMaximumRequests.descriptor,
            queuedMaximumRequestBytes.descriptor, requestElements.descriptor,
        ])
}
