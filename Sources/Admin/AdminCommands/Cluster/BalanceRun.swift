internal import AdminViews
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient

/// `dmq cluster balance`: shows and steers the balancer. Without an option it changes nothing.
struct BalanceRun {
    static let description = CommandDescription(
        name: "balance", summary: "Shows what the balancer moves, why, and what holds it up; or steers it.",
        options: [
            CommandOption("start", .flag, summary: "balance now, also if the balancer is off or paused"),
            CommandOption(
                "load", .flag, summary: "start, and also copy replicas to even out traffic and sizes"),
            CommandOption("dry-run", .flag, summary: "show what --start or --load would move"),
            CommandOption("pause", .flag, summary: "begin no more moves; running copies go on"),
            CommandOption("resume", .flag, summary: "end a pause"),
            CommandOption("cancel", .flag, summary: "revert the running copies, and pause"),
            CommandOption("release", .flag, summary: "let the balancer move partitions placed by hand"),
            CommandOption(
                "wait", .flag, summary: "end when nothing is left to move, or after a given --timeout"),
            CommandOption("moves", .integer(0...10_000), default: "20", summary: "the most moves to list"),
        ],
        arguments: CommandArguments("TOPIC", count: 0...1000, "for --release [all topics]"),
        examples: [
            CommandExample("dmq cluster balance", "shows the state and the plan, and changes nothing"),
            CommandExample("dmq cluster balance --load --dry-run", "what evening out the load would copy"),
            CommandExample("dmq cluster balance --wait", "after adding a broker"),
            CommandExample("dmq cluster balance --cancel", "stops all copies of the balancer"),
        ],
        notes: ["With --wait the exit status is 1 if the balancer is blocked or paused, or the time is over."]
    )

    private let command: ParsedCommand
    /// Nil to show the status.
    private let order: BalanceOrder?

    init(_ command: ParsedCommand) throws(CommandLineError) {
        self.command = command
        let starting = ["start", "load", "dry-run"].first(where: command.flag)
        let named =
            [starting].compactMap { $0 } + ["pause", "resume", "cancel", "release"].filter(command.flag)
        if named.count > 1 { throw Self.conflict(named[0], named[1]) }
        if command.flag("wait"), let other = ["dry-run", "pause", "cancel"].first(where: command.flag) {
            throw Self.conflict("wait", other)
        }
        if let word = command.arguments.first, !command.flag("release") {
            let isOption = Self.description.options.contains { $0.name == word }
            throw .badValue(
                option: "TOPIC", value: word,
                reason: isOption ? "write --\(word)" : "only --release takes topics")
        }
        order =
            switch named.first {
            case nil: nil
            case "pause": .pause
            case "resume": .resume
            case "cancel": .cancel
            case "release": .release(topics: command.arguments.isEmpty ? nil : command.arguments)
            default: .start(includesLoad: command.flag("load"))
            }
    }

    private static func conflict(_ one: String, _ other: String) -> CommandLineError {
        .badValue(option: "the option beside --\(one)", value: "--\(other)", reason: "give one of them")
    }

    /// - Returns: false if the command has waited in vain.
    func run(_ admin: Admin, _ output: Output) async throws -> Bool {
        var status = try await ask(order, admin)
        if !command.flag("json"), order == .cancel || command.flag("release") {
            try output.line(
                "\(counted(status.changedCount, "partition")) \(order == .cancel ? "reverted" : "released")")
        }
        if command.flag("wait") {
            let line = StatusLine()
            defer { line.erase() }
            var watch = BalanceWatch(atMost: command.longWait)
            while !Self.isDone(status), await watch.pause(after: status) {
                let report = BalanceReport(status: status)
                line.show(report.headline + (status.state == .waiting ? report.outlook : ""))
                status = try await ask(nil, admin)
            }
        }
        let report = BalanceReport(status: status, isDryRun: command.flag("dry-run"))
        if command.flag("json") { try output.json(status.write) } else { try report.writeText(output) }
        return !command.flag("wait") || Self.isDone(status)
    }

    /// A balancer that is off returns to that state when it has done what `--start` has asked for.
    private static func isDone(_ status: BalanceStatus) -> Bool {
        status.state == .balanced || status.state == .off && status.moveCount == 0
    }

    private func ask(_ order: BalanceOrder?, _ admin: Admin) async throws -> BalanceStatus {
        let limit = command.integer("moves")
        do throws(ClientError) {
            guard let order else { return try await admin.describeBalance(moveLimit: limit) }
            return try await admin.balance(order, onlyValidates: command.flag("dry-run"), moveLimit: limit)
        } catch {
            guard error.isMissingBalancer else { throw error }
            throw CommandFailure("this cluster has no balancer: its controller is Kafka")
        }
    }
}

extension ParsedCommand {
    /// How long to wait for copies, which may take hours: the default of `--timeout` is meant for requests.
    var longWait: Duration { has("timeout") ? duration("timeout") : BalanceWatch.longestWait }
}
