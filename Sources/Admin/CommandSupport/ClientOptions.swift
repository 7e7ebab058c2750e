import Base
internal import ClusterRules
internal import ClusterTools
package import CommandLineKit
@_spi(Commands) package import DMQClient
import RecordFormat
import SystemIO
internal import TextFormats

/// The options of all commands that connect to brokers.
package enum ClientOptions {
    package static let all = options(propertiesName: "config")

    /// Options of commands whose subcommands have a `--config` of their own: `--command-config`, as with
    /// Kafka's tools, names the file. The other commands take both.
    package static let withoutConfig = options(propertiesName: "command-config")

    private static func options(propertiesName: String) -> [CommandOption] {
        common + [
            CommandOption(
                propertiesName, aliases: propertiesName == "config" ? ["command-config"] : [], .text,
                placeholder: "FILE",
                summary:
                    "properties of a Kafka client, with the user and the password "
                    + "[\(ClusterChoice.propertiesVariable)]"),
            CommandOption(
                "client-property", short: "X", .text, placeholder: "NAME=VALUE", repeats: true,
                summary: "one of them, such as sasl.mechanism=PLAIN"),
        ]
    }

    package static let bootstrapAliases = ["bootstrap-server", "bootstrap-servers", "broker-list", "brokers"]

    package static let profile = CommandOption(
        "profile", aliases: ["context"], .text, placeholder: "PROFILE",
        summary: "a cluster and credentials from dmq profile [\(ClusterChoice.profileVariable), else the "
            + "current one]")

    private static let common = [
        CommandOption(
            "bootstrap", short: "b", aliases: bootstrapAliases, .text,
            placeholder: "HOST:PORT,...",
            summary:
                "one or more brokers of the cluster [\(ClusterChoice.bootstrapVariable), else the profile, "
                + "else \(ClusterChoice.defaultBootstrap)]"),
        profile,
        CommandOption(
            "timeout", .duration, default: "15s", summary: "how long to repeat requests that fail"),
        CommandOption(
            "client-id", .text, placeholder: "NAME", default: "dmq",
            summary: "the client ID, for logs and quotas"),
        CommandOption("verbose", .flag, summary: "log connections on the standard error"),
    ]

    package static let json = CommandOption("json", .flag, summary: "print JSON, one object per line")

    /// Runs `body` with a client, and closes the client afterwards.
    /// - Parameter watchesAddresses: false if `body` reports unreachable advertised addresses itself.
    /// - Returns: the exit status that `body` returns.
    package static func withClient(
        _ command: ParsedCommand, propertiesName: String = "config", watchesAddresses: Bool = true,
        _ body: (Client) async throws -> Int32
    ) async throws -> Int32 {
        let choice = try cluster(command, propertiesName: propertiesName)
        return try await withClient(command, of: choice, watchesAddresses: watchesAddresses, body)
    }

    /// - Parameter rack: replaces `client.rack`.
    package static func cluster(
        _ command: ParsedCommand, propertiesName: String = "config", rack: String? = nil
    )
        throws -> ClusterChoice
    {
        var pairs = command.texts("client-property")
        if let rack {
            if rack.allSatisfy(\.isWhitespace) {
                throw CommandLineError.badValue(option: "--rack", value: rack, reason: "a rack needs a name")
            }
            pairs.append("client.rack=\(rack)")
        }
        return try ClusterChoice(
            profile: command.textIfGiven("profile"), bootstrap: command.textIfGiven("bootstrap"),
            file: command.textIfGiven(propertiesName), pairs: pairs)
    }

    /// The options that were given to reach the cluster, for another command.
    /// - Parameter hidesSecrets: for a command that is printed. Its reader has to fill them in.
    package static func connectionWords(_ command: ParsedCommand, hidesSecrets: Bool) -> [String] {
        let names = ["bootstrap", "profile", "config", "client-id", "timeout"].filter(command.has)
        // Only --command-config means the same to all commands.
        let words = names.map { name in
            // A pipe of the shell is gone when the printed command is run.
            let isGone = hidesSecrets && name == "config" && command.text(name).hasPrefix("/dev/")
            return "--\(name == "config" ? "command-config" : name)=\(isGone ? "..." : command.text(name))"
        }
        return words
            + command.texts("client-property").flatMap { pair -> [String] in
                let name = String(((try? RpkHabits.property(pair)) ?? pair).prefix { $0 != "=" })
                let isSecret = ClientProperties.secretNames.contains(name) || SecretText.looksSecret(pair)
                return ["-X", hidesSecrets && isSecret ? "\(name)=\(SecretText.omitted)" : pair]
            }
    }

    /// For a command that needs the properties too. Their file may be a pipe, which can be read only once.
    package static func withClient(
        _ command: ParsedCommand, of choice: ClusterChoice, watchesAddresses: Bool = true,
        directAddresses: [Int32: NodeAddress] = [:],
        _ body: (Client) async throws -> Int32
    ) async throws -> Int32 {
        let properties = choice.properties
        let hasID = command.has("client-id")
        var configuration = try properties.configuration(
            bootstrapServers: choice.bootstrapServers,
            clientID: (hasID ? nil : properties.clientID) ?? command.text("client-id"))
        configuration.applyTimeout(of: command)
        configuration.directAddresses = directAddresses
        if command.flag("verbose") {
            configuration.log = Logger(component: "client", minimumLevel: .debug, sink: StandardErrorLog())
        }
        let (span, host) = (command.text("timeout"), CommandHost.current)
        configuration.noBrokerReached = { attempts in
            // The client's thread does not know where the command's messages go.
            CommandHost.$current.withValue(host) {
                Terminal.complain(
                    "no broker can be reached: \(attempts.joined(separator: ", ")); trying again for \(span)")
            }
        }
        let client = try Client(configuration)
        let watch = watchesAddresses ? AddressWatch(client) : nil
        return try await MissingPermission.user.withValue(FailureCause.user(configuration, properties)) {
            do {
                let status = try await body(client)
                if status != 0 { await watch?.waitForCheck() }
                await client.close()
                return status
            } catch {
                if (error as? ClientError)?.recovery == .retry { watch?.startCheck() }
                let explained = await FailureCause.explaining(error, client)
                await watch?.waitForCheck()
                await client.close()
                throw explained
            }
        }
    }

    /// Runs `body` with a client and the standard output, which is flushed afterwards.
    /// - Parameter body: returns whether everything has succeeded.
    /// - Returns: the exit status.
    package static func withOutput(
        _ command: ParsedCommand, propertiesName: String = "config",
        _ body: (Client, Output) async throws -> Bool
    ) async throws -> Int32 {
        try await withClient(command, propertiesName: propertiesName) { client in
            let output = Output()
            let isClean = try await body(client, output)
            try output.flush()
            if !isClean, let finding = await Admin(client).lostMajority() { Terminal.complain(finding.line) }
            return isClean ? 0 : 1
        }
    }
}

extension ClientConfiguration {
    /// Repeats what may pass until the command's `--timeout`.
    package mutating func applyTimeout(of command: ParsedCommand) {
        let milliseconds = max(1, command.duration("timeout").wholeMilliseconds)
        apiMilliseconds = milliseconds
        requestMilliseconds = min(30_000, milliseconds)
        connectMilliseconds = min(10_000, milliseconds)
        // A command asks several times, and a broker may be silent each time.
        unavailableMilliseconds = max(1, min(unavailableMilliseconds, milliseconds / 3))
        leavesSilentBrokers = true
    }
}

extension Admin {
    /// Calls that end together after the command's `--timeout`.
    package init(_ client: Client, _ command: ParsedCommand) {
        self = Admin(client).within(milliseconds: command.duration("timeout").wholeMilliseconds)
    }
}

extension Unavailable {
    /// Prints the reasons on the standard error.
    package func complain() { for line in lines { Terminal.complain(line) } }
}
