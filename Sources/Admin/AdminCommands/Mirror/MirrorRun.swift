import Base
internal import ClusterMetadata
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import KafkaProtocol
internal import Mirror
internal import RecordCommands
import RecordFormat
internal import TextFormats

/// The subcommands of `dmq mirror` that change something.
struct MirrorRun {
    let command: ParsedCommand
    let mirror: MirrorControl
    let output: Output

    /// A promotion without obstacles is over after so many questions for its status.
    private static let quietPollCount = 40

    var report: MirrorReport { MirrorReport(output: output, isJSON: command.flag("json")) }

    private func announceLimits() {
        if !report.isJSON { Terminal.complain(CarriedState.leftBehind(by: .mirror)) }
    }

    private func confirm(_ participle: String) throws {
        guard report.isJSON else {
            return try output.line("mirror \(mirror.name) \(command.outcome(participle))")
        }
        try output.json { json in
            json.field("mirror", mirror.name)
            json.field("outcome", command.outcome(participle))
        }
    }

    func change(
        _ operation: MirrorOperation, _ participle: String, _ options: [ManageMirrorRequest.Option] = []
    ) async throws {
        try await mirror.perform(operation, options: options, isDryRun: command.isDryRun)
        try confirm(participle)
    }

    func create(_ options: [ManageMirrorRequest.Option]) async throws {
        let options =
            options + [ManageMirrorRequest.Option(name: MirrorImage.Key.schemas.rawValue, value: "true")]
        let preview = try await mirror.perform(.create, options: options, isDryRun: true)
        let topics = preview?.topics ?? []
        announceLimits()
        if !report.isJSON { Terminal.complain(CarriedState.choiceNote) }
        for note in preview?.notes ?? [] where !report.isJSON || note.hasPrefix(TopicPlan.warningPrefix) {
            Terminal.complain(note)
        }
        if !command.isDryRun { try await mirror.perform(.create, options: options) }
        try output.list(
            topics, asJSON: report.isJSON,
            [
                .text("topic", "topic") { $0.name },
                .number("partitions", "partitionCount") { $0.partitionCount },
            ])
        try confirm("created")
        if topics.allSatisfy({
            $0.name == SchemaTopic.name && !TopicChoice(command.texts("topic")).includes($0.name)
        }) {
            Terminal.complain("no topic that the mirror may describe matches yet; patterns have * and ?")
        }
    }

    func promote(_ operation: MirrorOperation, topics: [String]) async throws {
        func chosen(_ status: MirrorStatus) -> [ManageMirrorResponse.Topic] {
            status.topics.filter { topics.isEmpty || topics.contains($0.name) }
        }
        let before = try await mirror.describe()
        announceLimits()
        for warning in await LetterTopic.warnings(Admin(mirror.client, command)) {
            Terminal.complain(warning)
        }
        for note in before.notes where operation == .promote && note.hasPrefix(TopicPlan.warningPrefix) {
            Terminal.complain(note)
        }
        let schemas = before.topics.first {
            $0.name == SchemaTopic.name && $0.stage != MirrorStage.promoted.rawValue
        }
        if let schemas, !topics.isEmpty, !topics.contains(schemas.name) {
            Terminal.complain(
                "note: the schema registry stays read-only until \(schemas.name) is promoted too")
        }
        try await mirror.perform(
            operation, topics: topics.map { .init(name: $0) }, isDryRun: command.isDryRun)
        var status = before
        if !command.isDryRun {
            var (told, pollCount) = (NameSet(), 0)
            let advice =
                "the brokers go on" + (operation == .promote ? " until dmq mirror resume \(mirror.name)" : "")
            status = try await mirror.wait(atMost: command.duration("wait"), advice: advice) { status in
                pollCount += 1
                // Beyond a few reasons, only the names of partitions and groups vary.
                for reason in status.blockers where pollCount > Self.quietPollCount && told.count < 10 {
                    if told.insert(reason).inserted { Terminal.complain("waiting: \(reason)") }
                }
                if topics.isEmpty, status.state != MirrorState.promoted.rawValue { return false }
                return status.isKnownToAllBrokers
                    && chosen(status).allSatisfy { $0.stage == MirrorStage.promoted.rawValue }
            }
        }
        // They tell what else is missing, and end with the mirror.
        if operation == .failOver { (status.problems, status.notes) = (before.problems, before.notes) }
        status.topics = chosen(status)
        try report.ends(status, isFailover: operation == .failOver, isDryRun: command.isDryRun)
    }

    func reverse() async throws {
        let status = try await mirror.describe()
        guard status.state == MirrorState.promoted.rawValue else {
            throw CommandFailure("mirror \(mirror.name) is \(status.state); promote it or fail over first")
        }
        let brokers = try await Admin(mirror.client).describeCluster().brokers.map { "\($0.endpoint)" }
            .sorted()
        var access = MirrorControl.options(
            try properties("source-config"), file: command.textIfGiven("source-credentials"))
        access.append(
            .init(
                name: MirrorImage.Key.source.rawValue,
                value: command.textIfGiven("source") ?? brokers.joined(separator: ",")))
        announceLimits()
        let address = command.textIfGiven("old-source") ?? status.source
        var configuration = try properties("old-source-config").configuration(
            bootstrapServers: address.split(separator: ",").map(String.init),
            clientID: command.text("client-id"))
        configuration.applyTimeout(of: command)
        let former = try Client(configuration)
        var reversal = MirrorReversal(
            mirror, status, former: MirrorControl(mirror.name, former), limit: command.duration("wait"))
        reversal.warn = { Terminal.complain($0) }
        do {
            if command.isDryRun {
                try await reversal.preview(access: access, report: report.cut)
            } else {
                let problems = try await reversal.run(
                    access: access, folder: command.text("save"), report: report.cut)
                for problem in problems { Terminal.complain("problem: \(problem)") }
            }
            await former.close()
        } catch {
            await former.close()
            guard case ClientError.link(.unsupportedAPI) = error else { throw error }
            throw CommandFailure("\(address) cannot follow: it is Kafka, or a release of dmq without mirrors")
        }
        try confirm("reversed, with \(address) as its target")
    }

    private func properties(_ option: String) throws -> ClientProperties {
        var properties = ClientProperties()
        if let path = command.textIfGiven(option) { try properties.read(file: path) }
        return properties
    }
}
