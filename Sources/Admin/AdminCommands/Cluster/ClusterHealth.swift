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

/// `dmq cluster health`: collects the facts for a `Diagnosis`, and prints it.
struct ClusterHealth {
    /// What the cluster says about itself.
    struct Report {
        var cluster: ClusterDescription
        /// Nil if the metadata quorum has no leader, or no broker could be asked.
        var quorum: QuorumDescription?
        /// When the quorum was described, in milliseconds since the Unix epoch. Other brokers may take
        /// seconds to respond.
        var quorumTime: Int64
        var topics: [TopicDescription]
        var contacts: [NodeContact] = []
        var unreachable: [UnreachableBroker] = []
        var directories: [LogDirectoryDescription] = []
        /// Errors of brokers that are online according to the metadata, but did not describe their
        /// directories.
        var silentBrokers: [Int32: ClientError] = [:]
        var moves: [TopicPartition: OngoingReassignment] = [:]
        /// Of topics with replicas that are not in sync.
        var replication: [TopicPartition: ReplicationDescription] = [:]
        /// `dmq.disk.reserve.bytes` of each broker: with less free space it refuses records.
        var reserves: [Int32: Int64] = [:]
        /// `zookeeper.connect` of a cluster's only broker.
        var zooKeeper: String?
        /// A line for each stored setting whose value cannot be read.
        var settingProblems: SettingProblems?
        var groupProblems = GroupProblems()
        /// Levels by the names of the features.
        var features: [String: Int16] = [:]
        /// Of topics with partitions that have no leader.
        var candidates: [TopicPartition: LeaderCandidates] = [:]
        /// Nil if the cluster has no balancer, or it did not respond.
        var balance: BalanceStatus?
        var mirrors: [ManageMirrorResponse.Status] = []
        var integrity: [NodeIntegrity] = []
        /// What could not be examined in time.
        var unchecked: [String] = []
    }

    /// A partition whose replicas move between brokers. That is no problem.
    struct Move {
        let partition: TopicPartition
        let state: ReplicaState
    }

    private let problems: [Finding]
    private var moves: [Move] = []
    private var notes: [String] = []
    /// The last line; nil if the cluster could not be examined.
    private var summary: String?

    /// A risk that is no problem and leaves the exit status as it is: a cluster may keep its feature levels
    /// on purpose, and a nearly full disk works.
    struct Advice {
        let text: String
        let command: String
        /// What to know before running the command.
        var caveat: String?
    }

    private var advice: [Advice] = []

    /// - Returns: the exit status.
    static func run(_ command: ParsedCommand, _ client: Client) async throws -> Int32 {
        let health: ClusterHealth
        do {
            let milliseconds = command.duration("timeout").wholeMilliseconds
            health = ClusterHealth(try await Report(client, milliseconds: milliseconds))
        } catch let error as ClientError where error.code == .clusterAuthorizationFailed {
            health = ClusterHealth(denial: error)
        }
        let output = Output()
        if command.flag("json") { try output.json(health.writeFields) } else { try health.writeLines(output) }
        try output.flush()
        return health.problems.isEmpty ? 0 : 1
    }

    private init(denial: ClientError) { problems = [.ofDenial(denial.refusalReason ?? denial.fact)] }

    private init(_ report: Report) {
        let diagnosis = Diagnosis(report.facts)
        problems = diagnosis.problems
        notes = diagnosis.notes
        notes += report.unchecked.map { "the time ran out before \($0) were checked; try a longer --timeout" }
        if report.reachesNoBroker {
            notes.append("disks, replicas and queues could not be checked from here")
        }
        advice = diagnosis.advice.map { Advice(text: $0.text, command: $0.remedy) }
        advice += FeatureAdvice.all(levels: report.features, brokerCount: report.cluster.brokers.count).map {
            Advice(text: $0.risk, command: $0.command, caveat: FeatureAdvice.caveat)
        }
        let states = report.states
        moves = states.filter { $0.state.move != nil }.map { Move(partition: $0.place, state: $0.state) }
        let voterCount = report.quorum?.voters.count ?? report.contacts.first?.voters.count ?? 0
        let verdict =
            Finding.ofVoters(count: voterCount) == nil ? "all is well: " : "works, but no voter may fail: "
        summary =
            "\(problems.isEmpty ? verdict : "")\(counted(report.cluster.brokers.count, "broker")), "
            + (voterCount > 0 ? "\(counted(voterCount, "voter")), " : "")
            + "\(counted(report.topics.count, "topic")) with "
            + counted(states.count, "partition")
    }

    private func writeLines(_ output: Output) throws {
        for problem in problems {
            let label = summary == nil ? "unknown" : problem.severity == .broken ? "broken" : "at risk"
            try output.line("\(label): \(problem.line)")
            for detail in problem.details { try output.line("    \(detail)") }
        }
        for advice in advice {
            let caveat = advice.caveat.map { " (\($0))" } ?? ""
            try output.line("advice: \(advice.text); run \(advice.command)\(caveat)")
        }
        for move in moves { try output.line("moving: \(move.partition) \(move.state.progress ?? "")") }
        for note in notes { try output.line("note: \(note)") }
        if let summary { try output.line(summary) }
    }

    private func writeFields(_ json: inout JSONText) {
        json.field("healthy", problems.isEmpty)
        json.array("problems") { json in
            for problem in problems {
                json.object { json in
                    json.field("severe", problem.severity == .broken)
                    json.field("text", problem.line)
                    json.field("cause", problem.text)
                    json.field("remedy", problem.remedy)
                    json.array("nodes") { json in for id in problem.nodes { json.value(id) } }
                    json.array("details") { json in for detail in problem.details { json.value(detail) } }
                }
            }
        }
        json.array("advice") { json in
            for advice in advice {
                json.object { json in
                    json.field("text", advice.text)
                    json.field("command", advice.command)
                }
            }
        }
        json.array("notes") { json in for note in notes { json.value(note) } }
        json.array("moves") { json in
            for move in moves {
                json.object { json in
                    json.field("topic", move.partition.topic)
                    json.field("partition", move.partition.partition)
                    move.state.write(&json)
                }
            }
        }
    }
}

extension ClusterHealth.Report {
    private static let reserveSetting = "dmq.disk.reserve.bytes"

    /// Asks the cluster. A node that is cut off from the others has outdated metadata, so the leader of the
    /// metadata quorum is asked if possible.
    ///
    /// A step has at most a third of the time, because a broker that does not respond uses up what
    /// it is given, and the report should tell what the others know.
    /// - Parameter milliseconds: for the whole report.
    init(_ client: Client, milliseconds: Int64) async throws {
        let step = max(milliseconds / 3, 1)
        let admin = Admin(client).within(milliseconds: milliseconds)
        let first = admin.within(milliseconds: step)
        cluster = try await first.describeCluster(includesFenced: true)
        (quorumTime, topics) = (0, [])
        try await addContacts(first, milliseconds: min(Admin.contactMilliseconds, step / 2 + 1))
        if reachesNoBroker {
            topics = (try? await admin.describeTopics())?.values.compactMap { try? $0.get() } ?? []
            return
        }
        if Finding.ofMajority(contacts) == nil {
            do throws(ClientError) {
                quorum = try await admin.within(milliseconds: step).describeQuorum()
            } catch {
                if error.code == .clusterAuthorizationFailed { throw error }
            }
        }
        quorumTime = SystemClock().wallClockMilliseconds()

        var source = admin
        if let leader = quorum?.leaderID, cluster.brokers.contains(where: { $0.id == leader }),
            reaches(leader)
        {
            let atLeader = source.asking(broker: leader)
            let asked = atLeader.within(milliseconds: step / 2)
            if let known = try? await asked.describeCluster(includesFenced: true) {
                cluster = known
                source = atLeader
            }
        }
        let found = try await source.within(milliseconds: step / 2).describeTopics()
        topics = found.values.compactMap { try? $0.get() }

        let last = source.within(milliseconds: step)
        let online = cluster.brokers.filter { !$0.isFenced }.map(\.id)
        let troubled = topics.filter {
            $0.partitions.contains { $0.inSyncReplicas.count < $0.replicas.count }
        }
        async let followers = last.describeReplication(of: troubled)
        async let ongoing = quorum == nil ? nil : try? last.listReassignments()
        async let answers = try? last.describeLogDirectories()
        async let values = last.values(of: Self.reserveSetting, atBrokers: online)
        async let stored = try? last.settingProblems()
        async let levels = try? last.describeFeatures()
        let (hasController, described) = (quorum != nil, topics)
        async let balancing = hasController ? try? last.describeBalance(moveLimit: 0) : nil
        async let mirroring = try? last.manageMirror(ManageMirrorRequest())
        async let electable = Self.candidates(in: described, last)

        settingProblems = await stored
        replication = await followers
        balance = await balancing
        mirrors = await mirroring ?? []
        candidates = await electable
        for feature in await levels ?? [] { features[feature.name] = feature.level }
        for move in await ongoing ?? [] { moves[move.partition] = move }
        if let answers = await answers {
            directories = answers.found
            for (broker, error) in answers.failures where online.contains(broker) {
                silentBrokers[broker] = error
            }
        }
        reserves = await values.compactMapValues { Int64($0) }
        // Only dmq has a reserve. Kafka does use ZooKeeper.
        if cluster.brokers.count == 1, !reserves.isEmpty {
            zooKeeper = await last.values(of: Finding.zooKeeperSetting, atBrokers: online).first?.value
        }
        await addDamageAndQueues(source, online: online, step: step)
    }

    func reaches(_ broker: Int32) -> Bool { !unreachable.contains { $0.id == broker } }

    /// Whether only the bootstrap address works, so that little can be examined.
    var reachesNoBroker: Bool {
        !unreachable.isEmpty && cluster.brokers.allSatisfy { $0.isFenced || !reaches($0.id) }
    }

    private mutating func addContacts(_ admin: Admin, milliseconds: Int64) async throws {
        let cluster = cluster
        async let checking = AddressCheck(cluster, admin, milliseconds: milliseconds)
        contacts = try await admin.contacts(at: cluster.brokers.map(\.endpoint), milliseconds: milliseconds)
        let check = await checking
        unreachable = check.unreachable
        if reachesNoBroker || contacts.isEmpty { contacts = check.contacts }
    }

    /// These requests come last, and one at a time: while a broker waits for its peers, it holds back the
    /// later responses of the connection.
    private mutating func addDamageAndQueues(_ source: Admin, online: [Int32], step: Int64) async {
        let silent = silentBrokers.keys.sorted()
        var scrubbers = ScrubContact(
            source.within(milliseconds: step), cluster, contacts: contacts, silent: silent)
        do {
            integrity = try await scrubbers.ask(.describe).reports
        } catch {
            if (error as? ClientError)?.recovery == .retry { unchecked.append("reports of damaged files") }
        }
        let answering = online.filter { !silent.contains($0) }
        let groups = await source.within(milliseconds: step).groupProblems(at: answering)
        groupProblems = groups.found
        if !groups.late.isEmpty { unchecked.append("the groups of \(counted(groups.late.count, "broker"))") }
    }
}
