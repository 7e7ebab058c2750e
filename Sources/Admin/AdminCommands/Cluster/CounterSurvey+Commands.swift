internal import AdminViews
import Base
internal import ClusterTools
internal import CommandLineKit
@_spi(Commands) import DMQClient
internal import KafkaProtocol

/// How a command reads the counters of all brokers.
extension CounterSurvey {
    typealias Question = ([Int32]) async -> [(broker: Int32, answer: Result<Reading, ClientError>)]

    static var intervalOption: CommandOption {
        CommandOption(
            "interval", .duration, default: "\(defaultMilliseconds / 1000)s", summary: "how long to measure")
    }

    /// The time between the readings that `--interval` and `--since-start` ask for.
    static func milliseconds(of command: ParsedCommand) throws(CommandLineError) -> Int64 {
        let isSinceStart = command.flag("since-start")
        let milliseconds = isSinceStart ? 0 : command.duration("interval").wholeMilliseconds
        if milliseconds <= 0, command.has("interval") {
            throw .badValue(
                option: "--interval", value: command.text("interval"),
                reason: isSinceStart ? "--since-start is given as well" : "use at least 1ms, or --since-start"
            )
        }
        return milliseconds
    }

    static func registeredBrokers(_ admin: Admin) async throws -> [Broker] {
        try await admin.describeCluster(includesFenced: true).brokers.map {
            Broker(id: $0.id, rack: $0.rack, isFenced: $0.isFenced)
        }
    }

    /// Takes one reading, or two with the interval between them.
    /// - Throws: if no broker gives a first one.
    static func measure(_ client: Client, milliseconds: Int64, _ ask: Question) async throws -> Self {
        var survey = Self(try await registeredBrokers(Admin(client)), milliseconds: milliseconds)
        try await survey.read(ask)
        if survey.countedIDs.isEmpty {
            let reasons = survey.brokers.compactMap(\.detail)
            throw CommandFailure((["there are no figures"] + reasons).joined(separator: "; "))
        }
        if milliseconds > 0 {
            try await client.pause(milliseconds: milliseconds)
            try await survey.read(ask)
        }
        return survey
    }

    /// - Throws: if the caller may not describe the cluster.
    mutating func read(_ ask: Question) async throws {
        for (id, answer) in await ask(countedIDs) {
            switch answer {
            case .success(let reading): add(reading, of: id)
            case .failure(.link(.unsupportedAPI)): exclude(id, .unsupported)
            case .failure(let error):
                if case .refused(_, _, _, .clusterAuthorizationFailed, _) = error { throw error }
                exclude(id, .silent, reason: "\(error)")
            }
        }
    }
}
