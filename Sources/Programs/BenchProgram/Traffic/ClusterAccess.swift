internal import CommandLineKit
import DMQClient

/// The options with which `dmq-bench` reaches a running cluster.
enum ClusterAccess {
    static let options = [
        CommandOption(
            "bootstrap", short: "b", .text, placeholder: "HOST:PORT,...", default: "127.0.0.1:9092",
            summary: "bootstrap servers"),
        CommandOption(
            "config", aliases: ["command-config"], .text, placeholder: "FILE",
            summary: "file with Kafka client properties, such as user and password"),
        CommandOption(
            "client-property", short: "X", .text, placeholder: "NAME=VALUE", repeats: true,
            summary: "a client property, such as sasl.mechanism=PLAIN"),
    ]

    static func configuration(_ command: ParsedCommand) throws(ClientError) -> ClientConfiguration {
        var properties = ClientProperties()
        if let path = command.textIfGiven("config") { try properties.read(file: path) }
        for pair in command.texts("client-property") { try properties.set(pair) }
        let named = command.text("bootstrap").split(separator: ",").map(String.init)
        return try properties.configuration(
            bootstrapServers: command.has("bootstrap") ? named : properties.bootstrapServers ?? named,
            clientID: "dmq-bench")
    }
}
