import Base
import Broker
internal import CommandSupport
import Settings
import SystemIO

/// Tells the health check of a container where the node answers HTTP: the check cannot know the node's
/// listeners, which come from variables, files and options.
enum ListenerURL {
    /// Names the file that gets the URL.
    static let variable = "DMQ_URL_FILE"

    /// Writes the URL of a listener of a serving node, if the variable is set.
    static func publish(_ node: BrokerNode, _ logger: Logger) {
        guard let path = ProcessEnvironment.value(variable), !path.isEmpty else { return }
        let settings = node.configuration.settings
        // The health check has no client certificate.
        let usable = node.configuration.listeners.first {
            !$0.securityProtocol.hasTLS
                || settings.read(BrokerSettings.clientCertificates, listener: $0.name) != .required
        }
        guard let listener = usable ?? node.configuration.listeners.first,
            let address = node.listeners.first(where: { $0.name == listener.name })?.address
        else { return }
        let authority = listener.bind.isWildcard ? "127.0.0.1:\(address.port)" : "\(address)"
        let url = "\(listener.securityProtocol.hasTLS ? "https" : "http")://\(authority)\n"
        do {
            try SmallFile.publish(path, Array(url.utf8))
        } catch {
            logger.log(.warn, "URL for the health check not written", [LogField("reason", "\(error)")])
        }
    }
}
