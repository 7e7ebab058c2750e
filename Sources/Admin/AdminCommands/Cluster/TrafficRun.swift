internal import AdminViews
import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
@_spi(Commands) import DMQClient
internal import KafkaProtocol

/// `dmq cluster traffic`: reads the brokers' counters twice, and prints the difference.
struct TrafficRun {
    static let description = CommandDescription(
        name: "traffic", summary: "Shows the traffic between racks, and the settings that would reduce it.",
        options: [
            CommandOption(
                "interval", .duration, default: "\(TrafficSurvey.defaultMilliseconds / 1000)s",
                summary: "how long to measure"),
            CommandOption("since-start", .flag, summary: "show the bytes since each broker's start instead"),
            CommandOption(
                "topics", .integer(0...10_000), default: "\(TrafficSurvey.defaultTopicCount)",
                summary: "the most topics to list"),
        ],
        examples: [CommandExample("dmq cluster traffic --interval 1m", "the average of the next minute")],
        notes: ["If the traffic of a broker is missing, the broker is named, and the exit status is 1."])

    private let command: ParsedCommand
    private let milliseconds: Int64

    init(_ command: ParsedCommand) throws(CommandLineError) {
        self.command = command
        let isSinceStart = command.flag("since-start")
        milliseconds = isSinceStart ? 0 : command.duration("interval").wholeMilliseconds
        if milliseconds <= 0, command.has("interval") {
            throw .badValue(
                option: "--interval", value: command.text("interval"),
                reason: isSinceStart ? "--since-start is given as well" : "use at least 1ms, or --since-start"
            )
        }
    }

    /// - Returns: whether all brokers are counted.
    func run(_ client: Client, _ output: Output) async throws -> Bool {
        let admin = Admin(client)
        let brokers = try await admin.describeCluster(includesFenced: true).brokers.map {
            TrafficSurvey.Broker(id: $0.id, rack: $0.rack, isFenced: $0.isFenced)
        }
        var survey = TrafficSurvey(brokers, milliseconds: milliseconds)
        try await read(into: &survey, admin)
        if survey.countedIDs.isEmpty {
            let reasons = survey.brokers.compactMap(\.detail)
            throw CommandFailure((["there are no figures"] + reasons).joined(separator: "; "))
        }
        if milliseconds > 0 {
            try await client.pause(milliseconds: milliseconds)
            try await read(into: &survey, admin)
        }
        var traffic = ClusterTraffic(survey)
        var settings: DescribeConfigsResponse?
        if let broker = survey.countedIDs.first {
            settings = try? await admin.describeTopicSettings(traffic.settingsRequest, at: broker)
        }
        traffic.advise(settings)
        let topicCount = command.integer("topics")
        if command.flag("json") {
            try output.json { traffic.write(&$0, topicCount: topicCount) }
        } else {
            try TrafficReport(traffic: traffic, topicCount: topicCount).write(output)
        }
        return survey.isComplete
    }

    private func read(into survey: inout TrafficSurvey, _ admin: Admin) async throws {
        for (id, answer) in await admin.describeTraffic(atBrokers: survey.countedIDs) {
            switch answer {
            case .success(let reading): survey.add(reading, of: id)
            case .failure(.link(.unsupportedAPI)): survey.exclude(id, .unsupported)
            case .failure(let error):
                if case .refused(_, _, _, .clusterAuthorizationFailed, _) = error { throw error }
                survey.exclude(id, .silent, reason: "\(error)")
            }
        }
    }
}
