internal import AdminViews
import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import TextFormats

/// `dmq migrate`: help with replacing the nodes of a Kafka cluster.
enum MigrateCommand {
    private enum Action: String, CommandAction {
        case check
    }

    static let command = Subcommand(description: description) { (_: Action, command) in
        try await ClientOptions.withClient(command) { client in
            let survey = try await KafkaSurvey(Admin(client))
            let review = MigrationReview(survey)
            let steps = MigrationSteps.all(survey, review)
            let output = Output()
            if command.flag("json") {
                try json(survey, review, steps, output)
            } else {
                try text(survey, review, steps, output)
            }
            try output.flush()
            return review.isBlocked ? 1 : 0
        }
    }

    private static let description = CommandDescription(
        name: "migrate", summary: "Helps to replace the nodes of a running Kafka cluster with dmq.",
        options: ClientOptions.all + [ClientOptions.json],
        subcommands: [
            CommandDescription(
                name: "check", summary: "Lists what would not work or would differ, and prints the steps.",
                examples: [CommandExample("dmq migrate check -b kafka1:9092", "inspects that cluster")],
                notes: [
                    "Changes nothing. The exit status is 1 if something blocks the next step.",
                    "Needs Describe and DescribeConfigs on the cluster and on all topics.",
                ])
        ])

    private static func text(
        _ survey: KafkaSurvey, _ review: MigrationReview, _ steps: [String], _ output: Output
    ) throws {
        let sizes = [
            counted(survey.brokers.count, "broker"), counted(survey.voters.count, "controller"),
            counted(survey.topics.count, "topic"), counted(survey.groups.count, "group"),
        ]
        try output.line("cluster \(survey.clusterID): \(sizes.joined(separator: ", "))")
        let levels = survey.features.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
        if !levels.isEmpty { try output.line("features: \(levels.joined(separator: " "))") }
        try output.line("")
        for finding in review.findings { try output.line(finding.line) }
        if !review.findings.isEmpty { try output.line("") }
        if !survey.hasKafka, !review.isBlocked { try output.line("all nodes run dmq") }
        for (number, step) in steps.enumerated() { try output.line("\(number + 1). \(step)") }
    }

    private static func json(
        _ survey: KafkaSurvey, _ review: MigrationReview, _ steps: [String], _ output: Output
    ) throws {
        try output.json { json in
            json.field("clusterID", survey.clusterID)
            json.field("blocked", review.isBlocked)
            json.object("features") { json in
                for (name, level) in survey.features.sorted(by: { $0.key < $1.key }) {
                    json.field(name, level)
                }
            }
            json.array("kafkaBrokers") { json in
                for broker in survey.kafkaBrokers { json.value(broker.id) }
            }
            json.field("kafkaControllers", survey.hasKafkaControllers)
            json.objects("findings", review.findings) { finding, json in
                json.field("severity", "\(finding.severity)")
                json.field("text", finding.text)
                json.field("kind", finding.kind)
                json.array("names") { json in
                    for name in finding.names { json.value(name) }
                }
            }
            json.array("steps") { json in
                for step in steps { json.value(step) }
            }
        }
    }
}
