/// Settings for the REST interface and the web console.
extension BrokerSettings {
    public static let httpEnabled = BrokerSetting<Bool>(
        "dmq.http.enabled", default: true,
        meaning: "whether the listeners serve HTTP as well as the Kafka protocol; if false, HTTP"
            + " requests get status 404")
    public static let httpConnections = BrokerSetting<Int>(
        "dmq.http.max.connections", default: 256, .integers(1...10_000),
        meaning: "the maximum number of HTTP connections; further ones get status 503, except for"
            + " `/health` and `/metrics`")
    public static let httpRequestBytes = BrokerSetting<Int>(
        "dmq.http.request.max.bytes", default: 1 << 20, .integers(1024...(64 << 20)), .bytes,
        meaning: "the maximum size in bytes of an HTTP request body; larger ones get status 413")
    public static let httpIdleMilliseconds = BrokerSetting<Int64>(
        "dmq.http.idle.timeout.ms", default: 30_000, .atLeast(1000), .milliseconds,
        meaning: "an HTTP connection without traffic for this many milliseconds is closed; rounded"
            + " up to whole seconds")
    public static let httpRequestMilliseconds = BrokerSetting<Int64>(
        "dmq.http.request.timeout.ms", default: 30_000, .atLeast(1000), .milliseconds,
        meaning: "the time limit in milliseconds for each phase of an HTTP request: receiving it,"
            + " processing it, and sending the response")
    public static let httpHosts = BrokerSetting<[String]>(
        "dmq.http.allowed.hosts", default: [],
        meaning: "additional host names that the node accepts in the `Host` header of HTTP"
            + " requests, such as that of a proxy; `*`: any name")

    public static let consoleEnabled = BrokerSetting<Bool>(
        "dmq.http.console.enabled", default: true,
        meaning: "whether the node serves the web console at `/`; if false, `/` gets status 404")

    static let http = SettingFamily(
        title: "HTTP",
        introduction: """
            For the REST interface, which every listener serves. Its threads start with the first HTTP
            connection.
            """,
        settings: [
            httpEnabled.descriptor, httpConnections.descriptor, httpRequestBytes.descriptor,
            httpIdleMilliseconds.descriptor, httpRequestMilliseconds.descriptor, httpHosts.descriptor,
            consoleEnabled.descriptor,
        ])
}
