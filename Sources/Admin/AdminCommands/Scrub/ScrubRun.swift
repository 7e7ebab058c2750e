internal import AdminViews
import Base
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import KafkaProtocol
import SystemIO
internal import TextFormats

/// `dmq cluster scrub`: has all nodes verify their files, and reports damage and repairs.
struct ScrubRun {
    static let description = CommandDescription(
        name: "scrub", summary: "Verifies the files of all nodes now, and waits until damage is repaired.",
        options: [
            CommandOption("status", .flag, summary: "show damage, repairs and progress, and start nothing"),
            CommandOption(
                "give-up", .text, placeholder: "TOPIC:PARTITION",
                summary: "show the damaged records to give up"),
            CommandOption("execute", .flag, summary: "with --give-up: drop those records for good"),
            CommandOption("force", .flag, summary: "also for internal topics, or if a copy cannot be asked"),
            DryRun.despiteExecute, Confirmation.option,
        ],
        examples: [
            CommandExample("dmq cluster scrub", "after a disk has shown errors"),
            CommandExample("dmq cluster scrub --status", "what the nodes have found so far"),
            CommandExample("dmq cluster scrub --give-up events:0", "what would be lost"),
        ],
        notes: [
            "The exit status is 1 if damage remains, or a node could not be scrubbed.",
            "The command waits without a limit unless --timeout is given. The pass goes on without it.",
        ])

    private static let pauseMilliseconds: UInt32 = 200

    private let command: ParsedCommand
    private let giveUp: GiveUpRun?

    init(_ command: ParsedCommand) throws(CommandLineError) {
        self.command = command
        if let text = command.textIfGiven("give-up") {
            if command.flag("status") {
                throw .badValue(
                    option: "the option beside --give-up", value: "--status", reason: "give one of them")
            }
            giveUp = try GiveUpRun(command, partitions: text)
        } else if ["execute", "force", "dry-run"].contains(where: command.flag) {
            throw .missingOption("--give-up", expected: "TOPIC:PARTITION")
        } else {
            giveUp = nil
        }
    }

    /// - Returns: whether all nodes are known to be intact.
    func run(_ client: Client, _ output: Output) async throws -> Bool {
        let admin = Admin(client)
        var contact = ScrubContact(admin, try await admin.describeCluster())
        if let giveUp {
            try await giveUp.run(try await contact.ask(.describe), client, output)
            return true
        }
        let status = command.flag("status") ? try await contact.ask(.describe) : try await scrub(&contact)
        if command.flag("json") { try output.json(status.write) } else { try write(status, output) }
        return status.isIntact
    }

    private func scrub(_ contact: inout ScrubContact) async throws -> ScrubStatus {
        let (clock, line) = (CommandHost.current.clock, StatusLine())
        defer { line.erase() }
        var watch = ScrubWatch(try await contact.ask(.start))
        let start = clock.monotonicNanoseconds()
        while true {
            let status = try await contact.ask(.describe)
            let elapsed = Duration.nanoseconds(clock.monotonicNanoseconds() - start)
            guard watch.observe(status, elapsed: elapsed), elapsed < command.longWait else {
                return watch.outcome
            }
            let damageCount = status.nodes.reduce(0) { $0 + $1.damage.count }
            line.show(
                "verified \(Self.progress(status.nodes)), \(counted(damageCount, "damaged range")) to repair")
            await CommandHost.pause(milliseconds: Self.pauseMilliseconds)
        }
    }

    private static func progress(_ nodes: [ScrubResponse.Node]) -> String {
        let verified = nodes.reduce(Int64(0)) { $0.addingSaturated($1.verifiedBytes) }
        let total = nodes.reduce(Int64(0)) { $0.addingSaturated($1.totalBytes) }
        return "\(ByteCountText.format(verified)) of \(ByteCountText.format(total))"
    }

    private func write(_ status: ScrubStatus, _ output: Output) throws {
        try output.list(
            status.nodes.filter { $0.errorCode == .none }, asJSON: false,
            [
                .number("node", "nodeId") { $0.nodeID },
                .text("last pass", "lastPass") { node in
                    node.age(of: node.finishedTimeMilliseconds).map { "\(ageText($0)) ago" } ?? "none"
                },
                .text("verified", "verified") {
                    $0.isRunning ? "\(Self.progress([$0])), running" : ByteCountText.format($0.verifiedBytes)
                },
                .number("found", "foundCount") { $0.foundCount },
                .number("repaired", "repairedCount") { $0.repairedCount },
            ])
        for node in status.nodes {
            for repair in node.repairs {
                let age = ageText(node.age(of: repair.timeMilliseconds) ?? .zero)
                try output.line("repaired: node \(node.nodeID), \(age) ago, \(repair.path): \(repair.reason)")
            }
            for damage in node.damage where damage.isInBucket {
                try output.line("damaged in the bucket: node \(node.nodeID), \(damage.report.text)")
            }
        }
        for report in status.reports {
            for damage in report.damage { try output.line("damaged: node \(report.node), \(damage.text)") }
            for finding in Finding.ofDamage(report) { try output.line(finding.line) }
        }
        for (id, failure) in status.failures.sorted(by: { $0.key < $1.key }) {
            try output.line("\(command.flag("status") ? "unknown" : "not scrubbed"): node \(id): \(failure)")
        }
        if status.isIntact {
            try output.line(command.flag("status") ? "no damage is known" : "no damage remains")
        }
    }
}
