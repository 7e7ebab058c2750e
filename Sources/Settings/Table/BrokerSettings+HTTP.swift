/// The REST interface.
extension BrokerSettings {
    public static let httpEnabled = BrokerSetting<Bool>(
        "dmq.http.enabled", default: true,
        meaning:
            "whether the listeners serve HTTP beside Kafka's protocol; without it HTTP is answered with 404")
    public static let httpConnections = BrokerSetting<Int>(
        "dmq.http.max.connections", default: 256, .integers(1...10_000),
        meaning:
            "how many HTTP connections there are at most; further ones are answered with 503, except for"
            + " `/health` and `/metrics`")
    public static let httpRequestBytes = BrokerSetting<Int>(
        "dmq.http.request.max.bytes", default: 1 << 20, .integers(1024...(64 << 20)), .bytes,
        meaning: "how long the body of an HTTP request may be; longer ones are answered with 413")
    public static let httpIdleMilliseconds = BrokerSetting<Int64>(
        "dmq.http.idle.timeout.ms", default: 30_000, .atLeast(1000), .milliseconds,
        meaning:
            "an HTTP connection on which no byte moves for so long is closed; whole seconds, rounded up")
    public static let httpRequestMilliseconds = BrokerSetting<Int64>(
        "dmq.http.request.timeout.ms", default: 30_000, .atLeast(1000), .milliseconds,
        meaning:
            "how long each of these may take: an HTTP request to arrive, the node to find its answer, the"
            + " answer to be taken")
    public static let httpHosts = BrokerSetting<[String]>(
        "dmq.http.allowed.hosts", default: [],
        meaning:
            "further names of the node in the `Host` header of HTTP requests, such as that of a proxy; `*`:"
            + " any name")

    public static let consoleEnabled = BrokerSetting<Bool>(
        "dmq.http.console.enabled", default: true,
        meaning: "whether browsers get the web console at `/`; without it `/` is answered with 404")

    static let http = SettingFamily(
        title: "HTTP",
        introduction: """
            The REST interface, which every listener serves. Its threads start with the first HTTP
            connection.
            """,
        settings: [
            httpEnabled.descriptor, httpConnections.descriptor, httpRequestBytes.descriptor,
            httpIdleMilliseconds.descriptor, httpRequestMilliseconds.descriptor, httpHosts.descriptor,
            consoleEnabled.descriptor,
        ])
}
