import Base
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
import DMQClient
import RecordFormat
import SystemIO
internal import TextFormats

/// The options of all commands that connect to brokers.
enum ClientOptions {
    static let defaultBootstrap = "127.0.0.1:9092"
    static let variable = "DMQ_BOOTSTRAP"
    private static let propertiesVariable = "DMQ_CONFIG"

    static let all = options(propertiesName: "config")

    /// Options of commands whose subcommands have a `--config` of their own: `--command-config`, as with
    /// Kafka's tools, names the file. The other commands take both.
    static let withoutConfig = options(propertiesName: "command-config")

    private static func options(propertiesName: String) -> [CommandOption] {
        common + [
            CommandOption(
                propertiesName, aliases: propertiesName == "config" ? ["command-config"] : [], .text,
                placeholder: "FILE",
                summary:
                    "properties of a Kafka client, with the user and the password [\(propertiesVariable)]"),
            CommandOption(
                "client-property", short: "X", .text, placeholder: "NAME=VALUE", repeats: true,
                summary: "one of them, such as sasl.mechanism=PLAIN"),
        ]
    }

    private static let common = [
        CommandOption(
            "bootstrap", short: "b", aliases: ["bootstrap-server", "bootstrap-servers", "broker-list"], .text,
            placeholder: "HOST:PORT,...",
            summary: "one or more brokers of the cluster [\(variable), else \(defaultBootstrap)]"),
        CommandOption(
            "timeout", .duration, default: "15s", summary: "how long to repeat requests that fail"),
        CommandOption(
            "client-id", .text, placeholder: "NAME", default: "dmq",
            summary: "the client ID, for logs and quotas"),
        CommandOption("verbose", .flag, summary: "log connections on the standard error"),
    ]

    static let json = CommandOption("json", .flag, summary: "print JSON, one object per line")

    /// Runs `body` with a client, and closes the client afterwards.
    // Not specialized, for the build time: decision 0020.
    @_semantics("optimize.sil.specialize.generic.never")
    static func withClient<Value>(
        _ command: ParsedCommand, propertiesName: String = "config", _ body: (Client) async throws -> Value
    ) async throws -> Value {
        let properties = try properties(
            file: command.textIfGiven(propertiesName), command.texts("client-property"))
        let hasID = command.has("client-id")
        var configuration = try properties.configuration(
            bootstrapServers: bootstrapServers(command.textIfGiven("bootstrap"), properties),
            clientID: (hasID ? nil : properties.clientID) ?? command.text("client-id"))
        let milliseconds = max(1, command.duration("timeout").wholeMilliseconds)
        configuration.apiMilliseconds = milliseconds
        configuration.requestMilliseconds = min(30_000, milliseconds)
        configuration.connectMilliseconds = min(10_000, milliseconds)
        // A command asks several times, and a broker may be silent each time.
        configuration.unavailableMilliseconds = max(
            1, min(configuration.unavailableMilliseconds, milliseconds / 3))
        if command.flag("verbose") {
            configuration.log = Logger(component: "client", minimumLevel: .debug, sink: StandardErrorLog())
        }
        let span = command.text("timeout")
        configuration.noBrokerReached = { attempts in
            Terminal.complain(
                "no broker can be reached: \(attempts.joined(separator: ", ")); trying again for \(span)")
        }
        let client = try Client(configuration)
        return try await MissingPermission.user.withValue(FailureCause.user(configuration, properties)) {
            do {
                let value = try await body(client)
                await client.close()
                return value
            } catch {
                let explained = await FailureCause.explaining(error, client)
                await client.close()
                throw explained
            }
        }
    }

    /// Runs `body` with a client and the standard output, which is flushed afterwards.
    /// - Parameter body: returns whether everything has succeeded.
    /// - Returns: the exit status.
    static func withOutput(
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

    /// - Parameters:
    ///   - file: the value of `--config`; nil uses the environment.
    ///   - pairs: the values of `-X`.
    static func properties(file: String? = nil, _ pairs: [String] = []) throws(ClientError)
        -> ClientProperties
    {
        var properties = ClientProperties()
        if let path = file ?? environment(propertiesVariable) { try properties.read(file: path) }
        for pair in pairs { try properties.set(pair) }
        return properties
    }

    /// - Parameter given: the value of `--bootstrap`; nil uses the properties, else the environment, else the
    ///   default.
    static func bootstrapServers(_ given: String?, _ properties: ClientProperties) -> [String] {
        if given == nil, let servers = properties.bootstrapServers { return servers }
        return (given ?? environment(variable) ?? defaultBootstrap).split(separator: ",").map(String.init)
    }

    private static func environment(_ name: String) -> String? {
        ProcessEnvironment.value(name).flatMap { $0.isEmpty ? nil : $0 }
    }
}

extension Admin {
    /// Calls that end together after the command's `--timeout`.
    init(_ client: Client, _ command: ParsedCommand) {
        self = Admin(client).within(milliseconds: command.duration("timeout").wholeMilliseconds)
    }
}

extension Unavailable {
    /// Prints the reasons on the standard error.
    func complain() { for line in lines { Terminal.complain(line) } }
}
