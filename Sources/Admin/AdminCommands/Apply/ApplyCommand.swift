internal import Base
internal import ClusterDefinition
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
@_spi(Commands) internal import DMQClient
internal import TextFormats

/// `dmq apply`: makes a cluster match a file, or writes such a file.
struct ApplyCommand {
    static let command = Subcommand(description: description) { try await run($0) }

    /// The exit status if the cluster differs from the files in the end.
    private static let differs: Int32 = 3
    /// A file may have thousands of similar notes or mistakes.
    private static let messageLimit = 20
    /// How long brokers may take to learn of the changes.
    private static let spreadMilliseconds: Int64 = 5_000
    private static let pollMilliseconds: Int64 = 50

    private static let description = CommandDescription(
        name: "apply", summary: "Makes topics, settings, users, ACLs, quotas and queues match a YAML file.",
        options: ClientOptions.all + [
            ClientOptions.json,
            CommandOption("dry-run", .flag, summary: "only show the plan; status 3 if it has changes"),
            CommandOption(
                "prune", .text, placeholder: "PREFIX", repeats: true,
                summary: "delete what starts with PREFIX and is not in the files; '*' for the whole cluster"),
            CommandOption("only-create", .flag, summary: "leave all that exists as it is"),
            CommandOption(
                "remember", .text, placeholder: "FILE",
                summary: "with --only-create: skip the definitions recorded in FILE, and record the others"),
            CommandOption("reset-passwords", .flag, summary: "set passwords without comparing them"),
            CommandOption(
                "secrets", .text, placeholder: "FOLDER",
                summary: "the passwords of Strimzi's users are in FOLDER/SECRET/KEY"),
            CommandOption("export", .flag, summary: "print the file for the cluster as it is"),
            CommandOption(
                "direct", .text, placeholder: "ID=HOST:PORT",
                summary: "connect to this broker there, and not at its advertised address"),
            Confirmation.option,
        ],
        arguments: CommandArguments(
            "FILE", count: 0...10_000, "files, or folders with their subfolders; - for the standard input"),
        examples: [
            CommandExample("dmq apply --export > cluster.yaml", "writes a file to begin with"),
            CommandExample("dmq apply cluster.yaml --dry-run", "shows what would change"),
            CommandExample("dmq apply shop.yaml --prune shop-", "also deletes other things named shop-..."),
        ],
        notes: [
            "docs/reference/apply.md has the form. Strimzi's KafkaTopic and KafkaUser work too.",
            "Exit status: 0 the cluster matches, 1 failure, 2 wrong usage or a malformed file, 3 the "
                + "cluster still differs.",
        ])

    let command: ParsedCommand
    let client: Client
    let file: ClusterFile
    let options: PlanOptions
    let output = Output()

    private static func run(_ command: ParsedCommand) async throws -> Int32 {
        var options = try options(command)
        let choice = try ClientOptions.cluster(command)
        if command.flag("export") { return try await withClient(command, choice, export) }
        let recordPath = command.textIfGiven("remember")
        var record = try recordPath.map { try AppliedRecord(path: $0) }
        var file: ClusterFile
        let secrets: Secrets
        do {
            let sources = try FileReader.sources(at: command.arguments)
            file = try FileReader.read(sources, secretsFolder: command.textIfGiven("secrets"))
            record?.takeNewDefinitions(of: &file)
            secrets = try Secrets(of: file, needsFiles: !options.isDryRun)
        } catch {
            Terminal.complain("\(error)")
            return CommandLineError.exitStatus
        }
        let status = try await withClient(command, choice) { client in
            let isAnonymous = client.configuration.login == nil && client.configuration.tls == nil
            let user = client.configuration.login == nil ? nil : choice.properties.userName
            options.caller = isAnonymous ? Principal.anonymous.name : user
            return try await ApplyCommand(command: command, client: client, file: file, options: options).run(
                secrets)
        }
        if status == 0, !options.isDryRun, let recordPath { try record?.write(to: recordPath) }
        return status
    }

    private static func options(_ command: ParsedCommand) throws(CommandLineError) -> PlanOptions {
        let conflicts = [
            ("export", ["dry-run", "prune", "only-create", "reset-passwords", "secrets", "json"]),
            ("only-create", ["prune", "reset-passwords"]),
        ]
        for (flag, others) in conflicts where command.flag(flag) {
            guard let other = others.first(where: command.has) else { continue }
            throw .badValue(
                option: "an option beside --\(flag)", value: "--\(other)", reason: "leave one out")
        }
        if let path = command.textIfGiven("remember"), !command.flag("only-create") {
            throw .badValue(option: "--remember", value: path, reason: "it needs --only-create")
        }
        if command.flag("export"), let path = command.arguments.first {
            throw .badValue(
                option: "an argument of --export", value: path, reason: "redirect the output with >")
        }
        if !command.flag("export"), command.arguments.isEmpty { throw .tooFewArguments(expected: "FILE") }
        var options = PlanOptions()
        if command.texts("prune").contains(where: \.isEmpty) {
            throw .badValue(
                option: "--prune", value: "",
                reason: "an empty prefix is refused; '*' selects the whole cluster")
        }
        options.prefixes = command.texts("prune").map { $0.hasSuffix("*") ? String($0.dropLast()) : $0 }
        options.isDryRun = command.isDryRun
        (options.onlyCreates, options.resetsSecrets) = (
            command.flag("only-create"), command.flag("reset-passwords")
        )
        return options
    }

    private static func withClient(
        _ command: ParsedCommand, _ choice: ClusterChoice, _ body: (Client) async throws -> Int32
    ) async throws -> Int32 {
        var addresses: [Int32: NodeAddress] = [:]
        if let text = command.textIfGiven("direct") {
            let parts = text.split(separator: "=", maxSplits: 1).map(String.init)
            guard parts.count == 2, let id = Int32(parts[0]), let address = try? NodeAddress(parts[1]) else {
                throw CommandLineError.badValue(
                    option: "--direct", value: text, reason: "write it as in 1=127.0.0.1:9092")
            }
            addresses[id] = address
        }
        return try await ClientOptions.withClient(
            command, of: choice, watchesAddresses: addresses.isEmpty, directAddresses: addresses, body)
    }

    private static func export(_ client: Client) async throws -> Int32 {
        let (state, output) = (try await ClusterState(Admin(client)), Output())
        complain(state.omissions)
        try output.write(Array(FileWriter.text(of: state).utf8))
        try output.flush()
        return 0
    }

    static func complain(_ messages: [String]) {
        for message in messages.prefix(messageLimit) { Terminal.complain(message) }
        if messages.count > messageLimit { Terminal.complain("and \(messages.count - messageLimit) more") }
    }

    private func run(_ given: Secrets) async throws -> Int32 {
        var secrets = given
        let state = try await ClusterState(for: file, options, Admin(client))
        if !options.onlyCreates { try await secrets.compare(with: state, client.configuration) }
        let plan = Planner.plan(file, state, secrets, options)
        Self.complain(file.notes + plan.notes)
        Self.complain(plan.differences)
        let check = PlanCheck(plan: plan, command: command, client: client)
        let problems = plan.problems.isEmpty ? try await check.problems() : plan.problems
        guard problems.isEmpty else {
            Self.complain(problems)
            throw CommandFailure("nothing was changed")
        }
        let lines = plan.lines
        try await show(lines, plan)
        let deletesRecords = try await check.preview(output)
        if !lines.isEmpty, !command.isDryRun {
            if deletesRecords || plan.prunes { try Confirmation.require(.unnamed, command) }
            try await PlanRun(check: check, caller: options.caller, output: output).run()
            secrets.forgetComparison()
            // With a new password of its own, this client cannot connect again.
            if !plan.users.contains(where: { $0.name == options.caller }) { await waitUntilSpread(secrets) }
        }
        if !command.flag("json") {
            var parts = lines.isEmpty ? [] : ["\(counted(lines.count, "change")) \(command.outcome("made"))"]
            if !plan.differences.isEmpty {
                parts.append("\(counted(plan.differences.count, "difference")) left")
            }
            try? output.line(parts.isEmpty ? "nothing to change" : parts.joined(separator: "; "))
        }
        // A reader that has left must not turn the status "differs" into success.
        try? output.flush()
        return command.isDryRun && !lines.isEmpty || !plan.differences.isEmpty ? Self.differs : 0
    }

    private func show(_ lines: [Plan.Line], _ plan: Plan) async throws {
        let counts =
            plan.deletedTopics.isEmpty
            ? [:] : await RecordCount.ofTopics(plan.deletedTopics, Admin(client), command)
        // The changes do not depend on a reader such as `head`, which may leave early.
        for line in lines {
            let count = line.kind == "topic" ? counts[line.name] : nil
            guard command.flag("json") else {
                try? output.line(line.text + (count?.text ?? ""))
                continue
            }
            try? output.json { json in
                json.field("action", line.action.rawValue)
                json.field("kind", line.kind)
                json.field("name", line.name)
                json.array("details") { json in for detail in line.details { json.value(detail) } }
                count?.write(to: &json)
            }
        }
        try? output.flush()
    }

    /// Waits briefly until every broker reports the new state, because the next command may ask any of them.
    private func waitUntilSpread(_ secrets: Secrets) async {
        var options = options
        options.resetsSecrets = false
        let admin = Admin(client).within(milliseconds: Self.spreadMilliseconds)
        for broker in (try? await admin.describeCluster().brokers) ?? [] {
            var rest: [Plan.Line] = []
            for _ in 0..<Self.spreadMilliseconds / Self.pollMilliseconds {
                guard let state = try? await ClusterState(for: file, options, admin.asking(broker: broker.id))
                else { break }
                rest = Planner.plan(file, state, secrets, options).lines
                if rest.isEmpty { break }
                await CommandHost.pause(milliseconds: Self.pollMilliseconds)
            }
            if rest.isEmpty { continue }
            return Self.complain(
                rest.map { "warning: broker \(broker.id) does not show this yet: \($0.text)" })
        }
    }
}
