internal import AdminViews
import Base
internal import ClusterRules
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import RecordFormat
internal import TextFormats

/// `dmq broker can-stop`: whether everything that works now would still work without some nodes.
struct CanStopRun {
    static let description = CommandDescription(
        name: "can-stop", summary: "Tells whether nodes can stop now, or what would stop working.",
        options: [
            CommandOption(
                "allow-unavoidable", .flag,
                summary: "accept what no waiting helps against, as for topics with one replica")
        ],
        arguments: CommandArguments("ID", count: 1...1000, "node IDs of brokers or controllers"),
        examples: [
            CommandExample("dmq broker can-stop 2 && systemctl stop dmq", "on node 2"),
            CommandExample("dmq broker can-stop 1 4 7", "all nodes of a rack at once"),
        ],
        notes: ["Exit status: 0 yes, 1 no, 2 wrong usage, 3 it could not be found out."])

    private static let unknownStatus: Int32 = 3

    private let command: ParsedCommand
    private let ids: [Int32]
    private let output = Output()

    init(_ command: ParsedCommand, nodes: [Int32]) {
        self.command = command
        ids = Set(nodes).sorted()
    }

    /// - Returns: the exit status.
    func run() async throws -> Int32 {
        var consequences: [Consequence] = []
        do {
            _ = try await ClientOptions.withClient(command) { client in
                consequences = try await ChangeSurvey(Admin(client, command)).checkStop(of: ids).consequences
                return 0
            }
        } catch {
            switch error {
            case is CommandLineError, ClientError.badAddress, ClientError.configuration: throw error
            default:
                Terminal.complain("cannot tell whether \(subject) can stop: \(error)")
                if command.flag("json") { try? writeJSON(canStop: nil, [], error: "\(error)") }
                return Self.unknownStatus
            }
        }
        let canStop = consequences.allSatisfy {
            $0.weight == .unavoidable && command.flag("allow-unavoidable")
        }
        // Scripts go by the status, which a closed pipe must not turn into a yes.
        if command.flag("json") {
            try? writeJSON(canStop: canStop, consequences)
        } else {
            try? writeText(canStop: canStop, consequences)
        }
        return canStop ? 0 : 1
    }

    private var subject: String {
        (ids.count == 1 ? "node " : "nodes ") + ids.map { "\($0)" }.joined(separator: ", ")
    }

    private func writeText(canStop: Bool, _ consequences: [Consequence]) throws {
        try output.line("\(subject) \(canStop ? "can" : "cannot") stop")
        for consequence in consequences {
            try output.line(
                "  \(consequence.weight == .unavoidable ? "unavoidable: " : "")\(consequence.line)")
        }
        if !canStop, consequences.allSatisfy({ $0.weight == .unavoidable }) {
            try output.line("waiting does not help; --allow-unavoidable accepts this")
        }
        try output.flush()
    }

    private func writeJSON(canStop: Bool?, _ consequences: [Consequence], error: String? = nil) throws {
        try output.json { json in
            json.array("nodes") { json in for id in ids { json.value(id) } }
            json.field("canStop", canStop)
            json.field("error", error)
            json.objects("consequences", consequences, Self.write)
        }
        try output.flush()
    }

    private static func write(_ consequence: Consequence, _ json: inout JSONText) {
        let effect = consequence.stopEffect
        json.field("code", effect?.code)
        json.field("unavoidable", consequence.weight == .unavoidable)
        json.field("text", consequence.text)
        json.field("remedy", consequence.remedy)
        json.array("awaitedNodes") { json in for id in effect?.nodes ?? [] { json.value(id) } }
        json.objects("partitions", effect?.partitions ?? []) { place, json in
            json.field("topic", place.topic)
            json.field("partition", place.partition)
        }
    }
}
