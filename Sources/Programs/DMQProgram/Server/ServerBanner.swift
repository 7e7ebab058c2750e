import Broker
import Settings

/// What a person sees when the broker is up.
enum ServerBanner {
    static func text(_ node: BrokerNode) -> String {
        var lines = ["dmq node \(node.configuration.nodeID), cluster \(node.clusterID)"]
        for listener in node.listeners { lines.append("  \(listener.name) on \(listener.address)") }
        if !node.configuration.settings.isSet(BrokerSettings.listeners) {
            lines.append(
                "  only this machine is served; for others, set listeners or give --listen HOST:PORT")
        }
        for path in node.configuration.directoryPaths { lines.append("  data in \(path)") }
        if let path = node.configuration.metadataOnlyPath { lines.append("  metadata log in \(path)") }
        if let url = consoleURL(node) { lines.append("  console at \(url)") }
        #if DEBUG
        lines.append("  debug build: not for measuring, a release build is many times faster")
        #endif
        if let address = node.listeners.first?.address {
            let host = address.host.description
            let isEverywhere = host == "::" || host == "0.0.0.0"
            var server = isEverywhere ? "localhost:\(address.port)" : "\(address)"
            if node.needsProperties(listener: node.listeners[0].name) {
                server += " --config client.properties"
            }
            lines += [
                "  try", "    echo hello | dmq produce greetings -b \(server)",
                "    dmq consume greetings --exit -b \(server)",
            ]
        }
        if ImageVariables.isInImage { lines += containerLines(node.configuration) }
        return lines.map { $0 + "\n" }.joined()
    }

    /// A browser reaches a container at a published port, which the node knows only as an advertised address.
    private static func consoleURL(_ node: BrokerNode) -> String? {
        let settings = node.configuration.settings
        guard settings[BrokerSettings.httpEnabled], settings[BrokerSettings.consoleEnabled] else {
            return nil
        }
        let open = node.configuration.listeners.filter { !$0.isController }
        let local = open.first { ["localhost", "127.0.0.1", "::1"].contains($0.advertised?.host) }
        guard let listener = local ?? open.first,
            let bound = node.listeners.first(where: { $0.name == listener.name })?.address
        else { return nil }
        let known = listener.advertised ?? listener.bind
        let address = HostAndPort(
            host: known.isWildcard ? "localhost" : known.host, port: known.port == 0 ? bound.port : known.port
        )
        return "\(listener.securityProtocol.hasTLS ? "https" : "http")://\(address)/"
    }

    private static func containerLines(_ configuration: BrokerConfiguration) -> [String] {
        var lines: [String] = []
        if !configuration.settings.isSet(BrokerSettings.advertisedListeners),
            let listener = configuration.listeners.first(where: { !$0.isController && $0.bind.isWildcard })
        {
            lines += [
                "  clients are sent to this container's own address; for a published port, set",
                "    DMQ_ADVERTISED_LISTENERS=\(listener.name)://127.0.0.1:\(listener.bind.port)",
            ]
        }
        // Each module of Testcontainers waits for one of these messages.
        return lines + [
            "  for scripts that wait for Kafka's messages:",
            "    [KafkaServer id=\(configuration.nodeID)] started (kafka.server.KafkaServer)",
            "    Transitioning from RECOVERY to RUNNING", "    Kafka Server started",
        ]
    }
}
