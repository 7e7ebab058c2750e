internal import AdminViews
import Base
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
@_spi(Commands) import DMQClient
internal import KafkaProtocol
import RecordFormat
import SystemIO
internal import TextFormats

/// `dmq cluster health`: has the cluster examined, and prints the diagnosis.
struct ClusterHealth {
    /// A partition whose replicas move between brokers. That is no problem.
    struct Move {
        let partition: TopicPartition
        let state: ReplicaState
    }

    private let diagnosis: Diagnosis
    private var moves: [Move] = []
    private var notes: [String] = []
    /// The last line; nil if the cluster could not be examined.
    private var summary: String?

    /// All that makes the exit status 1.
    private var problems: [Finding] { diagnosis.problems + diagnosis.unknown }

    /// - Returns: the exit status.
    static func run(_ command: ParsedCommand, _ client: Client) async throws -> Int32 {
        let health: ClusterHealth
        do {
            let milliseconds = command.duration("timeout").wholeMilliseconds
            health = try await examine(client, milliseconds: milliseconds)
        } catch let error as ClientError where error.code == .clusterAuthorizationFailed {
            health = ClusterHealth(denial: error)
        }
        let output = Output()
        if command.flag("json") { try output.json(health.writeFields) } else { try health.writeLines(output) }
        try output.flush()
        return health.problems.isEmpty ? 0 : 1
    }

    /// The bootstrap servers are also asked directly, because the cluster may not know their troubles:
    /// one may wait for its quorum, or be the clone of a member.
    private static func examine(_ client: Client, milliseconds: Int64, mayRepeat: Bool = true) async throws
        -> ClusterHealth
    {
        let start = CommandHost.current.clock.monotonicNanoseconds()
        let patience = min(Admin.contactMilliseconds, milliseconds / 3 + 1)
        async let asking = Admin(client).describeBootstrapNodes(milliseconds: patience)
        do {
            let source = try await ClientHealthSource(client, milliseconds: milliseconds)
            let own = ScrubStatus((try? await asking) ?? []).findings
            return ClusterHealth(await Examination(source, known: own).diagnosis, source)
        } catch let error as ClientError where error.recovery == .retry {
            let nodes = try await Admin(client).describeBootstrapNodes(milliseconds: patience)
            let diagnosis = Diagnosis(ofWaitingNodes: ScrubStatus(nodes).findings)
            if !diagnosis.problems.isEmpty { return ClusterHealth(ofWaitingNodes: diagnosis) }
            // A node that answers without a complaint has just ended its wait, or was busy.
            let rest =
                milliseconds - Int64((CommandHost.current.clock.monotonicNanoseconds() - start) / 1_000_000)
            guard mayRepeat, !nodes.isEmpty, rest > milliseconds / 3 else { throw error }
            return try await examine(client, milliseconds: rest, mayRepeat: false)
        }
    }

    private init(ofWaitingNodes diagnosis: Diagnosis) {
        self.diagnosis = diagnosis
        summary = "no bootstrap server serves clients, so the rest of the cluster was not examined"
    }

    private init(denial: ClientError) {
        diagnosis = Diagnosis(ofWaitingNodes: [.ofDenial(denial.refusalReason ?? denial.fact)])
    }

    private init(_ diagnosis: Diagnosis, _ source: ClientHealthSource) {
        self.diagnosis = diagnosis
        notes = diagnosis.notes
        if !source.reachesAnyBroker(beside: source.outline.unreachable) {
            notes.append("disks, replicas and queues could not be checked from here")
        }
        let (outline, states) = (source.outline, source.states.withLock { $0 })
        moves = states.filter { $0.state.move != nil }.map { Move(partition: $0.place, state: $0.state) }
        let voterCount =
            outline.leader == nil ? outline.contacts.first?.voters.count ?? 0 : outline.voterCount
        let verdict =
            Finding.ofVoters(count: voterCount) == nil ? "all is well: " : "works, but no voter may fail: "
        summary =
            "\(diagnosis.isWell ? verdict : "")\(counted(source.cluster.brokers.count, "broker")), "
            + (voterCount > 0 ? "\(counted(voterCount, "voter")), " : "")
            + "\(counted(source.topics.count, "topic")) with "
            + counted(states.count, "partition")
    }

    private func writeLines(_ output: Output) throws {
        let advice = diagnosis.advice
        for problem in problems {
            try output.line("\(problem.label): \(problem.line)")
            for detail in problem.details { try output.line("    \(detail)") }
        }
        for one in advice {
            let caveats = one.details.map { " (\($0))" }.joined()
            try output.line("advice: \(one.text); \(one.instruction)\(caveats)")
        }
        for move in moves { try output.line("moving: \(move.partition) \(move.state.progress ?? "")") }
        for note in notes { try output.line("note: \(note)") }
        var seen: Set<Finding.Code> = []
        let codes = (problems.map(\.code) + advice.map(\.code)).filter { seen.insert($0).inserted }
        if !codes.isEmpty {
            try output.line("next steps: dmq runbook \(codes.map(\.name).joined(separator: " "))")
        }
        if let summary { try output.line(summary) }
    }

    private func writeFields(_ json: inout JSONText) {
        json.field("healthy", problems.isEmpty)
        json.objects("problems", problems) { problem, json in
            json.field("code", problem.code.name)
            json.field("severe", problem.severity == .broken)
            json.field("text", problem.line)
            json.field("cause", problem.text)
            json.field("remedy", problem.remedy)
            json.array("nodes") { json in for id in problem.nodes { json.value(id) } }
            json.array("details") { json in for detail in problem.details { json.value(detail) } }
        }
        json.objects("advice", diagnosis.advice) { advice, json in
            json.field("code", advice.code.name)
            json.field("text", advice.text)
            json.field("command", advice.remedy)
        }
        diagnosis.writeChecks(&json)
        json.array("notes") { json in for note in notes { json.value(note) } }
        json.objects("moves", moves) { move, json in
            json.field("topic", move.partition.topic)
            json.field("partition", move.partition.partition)
            move.state.write(&json)
        }
    }
}
