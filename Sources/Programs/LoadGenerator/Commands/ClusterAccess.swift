import Base
package import CommandLineKit
internal import CommandSupport
package import DMQClient
import SystemIO

/// The options with which `dmq-bench` reaches a running cluster. It chooses one as `dmq` does.
package enum ClusterAccess {
    package static let options = [
        CommandOption(
            "bootstrap", short: "b", aliases: ClientOptions.bootstrapAliases, .text,
            placeholder: "HOST:PORT,...",
            summary: "one or more brokers [DMQ_BOOTSTRAP, else the profile, else 127.0.0.1:9092]"),
        ClientOptions.profile,
        CommandOption(
            "config", aliases: ["command-config", "producer.config", "consumer.config"], .text,
            placeholder: "FILE",
            summary: "file with Kafka client properties, such as user and password [DMQ_CONFIG]"),
        CommandOption(
            "client-property", short: "X", .text, placeholder: "NAME=VALUE", repeats: true,
            summary: "a client property, such as sasl.mechanism=PLAIN"),
        CommandOption(
            Confirmation.option.name, .flag,
            summary: "load the cluster of the current profile without a question"),
    ]

    /// For a command that only connects.
    package static func configuration(_ command: ParsedCommand) throws -> ClientConfiguration {
        let choice = try ClientOptions.cluster(command)
        let access = try configuration(choice.properties, choice.bootstrapServers)
        try announce(choice.currentProfile, access, command)
        return access
    }

    /// Names the cluster that the current profile has chosen, which may be in production, and requires
    /// consent.
    static func announce(_ profile: String?, _ access: ClientConfiguration, _ command: ParsedCommand) throws {
        guard let profile else { return }
        let servers = access.bootstrapServers.joined(separator: ",")
        warn("this puts load on the cluster of the current profile \(quotedText(profile)), at \(servers)")
        try Confirmation.require(.unnamed, command)
    }

    /// The connections, the properties that remain for producers and consumers with the strongest last, and
    /// the profile to `announce`.
    /// - Parameter driver: the properties of a driver file, which all others replace.
    static func resolve(_ command: ParsedCommand, driver: [GivenValue] = []) throws
        -> (access: ClientConfiguration, properties: [GivenValue], profile: String?)
    {
        let pairs = try command.texts("client-property").map { try GivenValue(pair: $0, option: "-X") }
        let (profile, file) = (command.textIfGiven("profile"), command.textIfGiven("config"))
        var bootstrap = command.textIfGiven("bootstrap")
        let namesCluster =
            bootstrap != nil || ClusterChoice.overridingVariable != nil
            || pairs.contains { $0.name == "bootstrap.servers" || $0.name == "brokers" }
        let namesProfile =
            profile != nil
            || !namesCluster && file == nil && ClusterChoice.environment(ClusterChoice.profileVariable) != nil
        // A profile names a cluster together with its credentials, so the driver's must not reach that one.
        let fromDriver = namesProfile ? [] : driver.filter { isOfConnection($0.name) }
        let driverAddress = fromDriver.last { $0.name == "bootstrap.servers" }?.word
        // The current profile may be a cluster in production, for which the driver file was not meant.
        if !namesCluster, file == nil { bootstrap = driverAddress }
        let choice = try ClusterChoice(
            profile: profile, bootstrap: bootstrap, file: file,
            pairs: pairs.filter { isOfConnection($0.name) }.map { "\($0.name)=\($0.text)" })
        var values = Dictionary(fromDriver.map { ($0.name, $0.text) }) { $1 }
        values.merge(choice.properties.values) { $1 }
        var servers = choice.bootstrapServers
        if !namesCluster, choice.properties.bootstrapServers == nil, let driverAddress {
            servers = driverAddress.split(separator: ",").map(trimmingWhitespace)
        }
        let origin = file ?? "the client properties"
        let stored = choice.properties.values.sorted { $0.key < $1.key }.map {
            GivenValue($0.key, $0.value, origin: origin)
        }
        let unused = driver.filter { isOfConnection($0.name) && !ClientProperties.allKnown.contains($0.name) }
        let others = (driver + stored + pairs).filter { !isOfConnection($0.name) }
        return (
            try configuration(ClientProperties(values).withJavaOptions(), servers), unused + others,
            choice.currentProfile
        )
    }

    private static func configuration(_ properties: ClientProperties, _ servers: [String]) throws
        -> ClientConfiguration
    {
        var result = try properties.configuration(
            bootstrapServers: servers, clientID: properties.clientID ?? "dmq-bench")
        let hasComplained = Locked(false)
        result.noBrokerReached = { attempts in
            if hasComplained.withLock({ exchange(&$0, with: true) }) { return }
            warn("no broker can be reached: \(attempts.joined(separator: ", ")); trying again")
        }
        return result
    }

    /// Whether `ClientProperties` takes a property, or refuses it with a better name.
    private static func isOfConnection(_ name: String) -> Bool {
        if name == "partitioner.rack.aware" { return false }
        return ClientProperties.allKnown.contains(name) || ["brokers", "user", "pass"].contains(name)
            || ["sasl.", "ssl.", "tls.", "security."].contains(where: name.hasPrefix)
    }
}

/// Prints a line on the standard error.
func warn(_ text: String) { _ = try? StandardStream.error.write("dmq-bench: \(escapingControls(text))\n") }
