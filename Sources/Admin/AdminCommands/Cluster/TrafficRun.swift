internal import AdminViews
import Base
internal import CommandLineKit
internal import CommandSupport
@_spi(Commands) import DMQClient
internal import KafkaProtocol

/// `dmq cluster traffic`: reads the brokers' counters twice, and prints the difference.
struct TrafficRun {
    static let description = CommandDescription(
        name: "traffic", summary: "Shows the traffic between racks, and the settings that would reduce it.",
        options: [
            TrafficSurvey.intervalOption,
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
        milliseconds = try TrafficSurvey.milliseconds(of: command)
    }

    /// - Returns: whether all brokers are counted.
    func run(_ client: Client, _ output: Output) async throws -> Bool {
        let admin = Admin(client)
        let survey = try await TrafficSurvey.measure(client, milliseconds: milliseconds) {
            await admin.describeTraffic(atBrokers: $0)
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
}
