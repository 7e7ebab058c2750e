import Base
import Broker
internal import ClusterRules
internal import ClusterTools
import DMQClient
import RecordFormat
import SystemIO
internal import TextFormats

/// The problems that `dmq cluster health` finds.
struct ClusterHealth {
    /// One problem.
    struct Problem: Equatable {
        /// Something does not work now. Otherwise it may stop working after one more failure.
        let isSevere: Bool
        let text: String
    }

    /// What the cluster says about itself.
    struct Report {
        var cluster: ClusterDescription
        /// Nil if the metadata quorum has no leader.
        var quorum: QuorumDescription?
        /// When the quorum was described, in milliseconds since the Unix epoch. Other brokers may take
        /// seconds to respond.
        var quorumTime: Int64
        var topics: [TopicDescription]
        var directories: [LogDirectoryDescription] = []
        /// Errors of brokers that are online according to the metadata, but did not describe their
        /// directories.
        var silentBrokers: [Int32: ClientError] = [:]
        var moves: [TopicPartition: OngoingReassignment] = [:]
        /// Of topics with replicas that are not in sync.
        var replication: [TopicPartition: ReplicationDescription] = [:]
        /// `dmq.disk.reserve.bytes` of each broker: with less free space it refuses records.
        var reserves: [Int32: Int64] = [:]
        /// Levels by the names of the features.
        var features: [String: Int16] = [:]
        /// Of topics with partitions that have no leader.
        var candidates: [TopicPartition: LeaderCandidates] = [:]
        /// Nil if the cluster has no balancer, or it did not respond.
        var balance: BalanceStatus?
    }

    /// A partition whose replicas move between brokers. That is no problem.
    struct Move {
        let partition: TopicPartition
        let state: ReplicaState
    }

    private(set) var problems: [Problem] = []
    private(set) var moves: [Move] = []
    private(set) var summary = ""
    /// The start of the last line; empty if there are problems.
    private(set) var verdict = ""

    /// A risk that is no problem and leaves the exit status as it is: a cluster may keep its feature levels
    /// on purpose, and a nearly full disk works.
    struct Advice {
        let text: String
        let command: String
        /// What to know before running the command.
        var caveat: String?
    }

    private(set) var advice: [Advice]

    init(_ report: Report) {
        advice = FeatureAdvice.all(levels: report.features, brokerCount: report.cluster.brokers.count).map {
            Advice(text: $0.risk, command: $0.command, caveat: FeatureAdvice.caveat)
        }
        let voters = (report.quorum?.voters ?? []).map { (id: $0.id, lastFetch: $0.lastFetchTimestamp) }
        let observers = (report.quorum?.observers ?? []).map { (id: $0.id, lastFetch: $0.lastFetchTimestamp) }
        for problem in QuorumProblem.all(
            leader: report.quorum?.leaderID, voters: voters, observers: observers, now: report.quorumTime)
        {
            add(problem.isSevere, Self.text(problem))
        }
        for broker in report.cluster.brokers where broker.isFenced {
            add(false, "broker \(broker.id) is offline")
        }
        for (broker, error) in report.silentBrokers.sorted(by: { $0.key < $1.key }) {
            add(false, "broker \(broker) does not respond: \(error.fact)")
        }
        for directory in report.directories {
            look(at: directory, reserve: report.reserves[directory.broker] ?? 0)
        }
        for finding in report.findings { add(finding) }
        for topic in report.topics.sorted(by: { $0.name < $1.name }) { look(at: topic, report) }
        if problems.isEmpty {
            verdict =
                Finding.ofVoters(count: voters.count) == nil
                ? "all is well: " : "works, but no voter may fail: "
        }
        let partitionCount = report.topics.reduce(0) { $0 + $1.partitions.count }
        summary =
            "\(counted(report.cluster.brokers.count, "broker")), "
            + "\(counted(report.quorum?.voters.count ?? 0, "voter")), "
            + "\(counted(report.topics.count, "topic")) with "
            + counted(partitionCount, "partition")
    }

    private mutating func add(_ isSevere: Bool, _ text: String) {
        problems.append(Problem(isSevere: isSevere, text: text))
    }

    private mutating func add(_ finding: Finding) {
        if finding.severity == .advice {
            advice.append(Advice(text: finding.text, command: finding.remedy))
        } else {
            add(finding.severity == .broken, "\(finding.text); \(finding.remedy)")
        }
    }

    private static func text(_ problem: QuorumProblem) -> String {
        switch problem {
        case .noLeader: "the metadata quorum has no leader"
        case .silentVoter(let id): "voter \(id) does not follow the metadata"
        case .otherDisk(let id):
            "voter \(id) has a new disk, or two nodes have its ID; replace no other disk until it votes again"
        case .noMajority: "the metadata quorum has no majority: nothing about the cluster can change"
        case .bareMajority: "after the loss of another voter the metadata quorum has no majority"
        }
    }

    private mutating func look(at directory: LogDirectoryDescription, reserve: Int64) {
        let name = "log directory \(directory.path) of broker \(directory.broker)"
        let problems = DirectoryProblem.all(
            isOffline: directory.fault != nil, freeByteCount: directory.usableByteCount,
            totalByteCount: directory.totalByteCount, reserveByteCount: reserve,
            lostRecordCount: directory.lostRecordCount,
            trouble: directory.trouble.flatMap { DiskTrouble(rawValue: $0.rawValue) })
        for problem in problems {
            switch problem {
            case .lostRecords(let count):
                add(
                    problem.isSevere,
                    "\(name) has lost \(counted(count, "record")), committed or possibly committed, that a "
                        + "new leader lacked; the broker's log names the partitions")
            case .offline:
                add(problem.isSevere, "\(name) is offline: \(directory.fault.map { "\($0)" } ?? "")")
            case .full(let free):
                add(
                    problem.isSevere,
                    "\(name) is full and accepts no records: \(ByteCountText.format(free)) free"
                        + (reserve > 0 ? ", \(ByteCountText.format(reserve)) reserved" : ""))
            case .slow: add(problem.isSevere, "\(name) is slow: its disk stalls; check or replace the disk")
            case .hanging:
                add(problem.isSevere, "\(name) hangs: its disk does not answer; check or replace the disk")
            case .nearlyFull: advice.append(Advice(text: "\(name) is nearly full", command: "dmq log-dirs"))
            }
        }
    }

    private mutating func look(at topic: TopicDescription, _ report: Report) {
        for partition in topic.partitions {
            let name = TopicPartition(topic: topic.name, partition: partition.partition)
            let state = ReplicaState(
                partition: partition, move: report.moves[name], replication: report.replication[name])
            if state.move != nil { moves.append(Move(partition: name, state: state)) }
            guard let problem = state.health.problem else { continue }
            switch problem {
            case .offline:
                add(
                    problem.isSevere,
                    "\(name) has no leader; its replicas are on \(brokerList(partition.replicas))")
            case .underMinimum, .underReplicated:
                let missing = partition.replicas.filter {
                    !partition.inSyncReplicas.contains($0) && !(state.move?.adding.contains($0) ?? false)
                }
                add(
                    problem.isSevere,
                    "\(name) is not in sync on \(brokerList(missing))" + Self.consequence(state)
                        + Self.lag(of: missing, state))
            }
        }
    }

    private static func consequence(_ state: ReplicaState) -> String {
        if state.health.isUnderMinimum { return ", which min.insync.replicas asks for: acks=all is refused" }
        return state.health.isAtMinimum ? "; after another failure acks=all is refused" : ""
    }

    private static func lag(of missing: [Int32], _ state: ReplicaState) -> String {
        guard let count = state.missingRecordCount(on: missing), count > 0 else { return "" }
        return " (\(counted(count, "record")) behind)"
    }
}

extension ClusterHealth.Report {
    private static let reserveSetting = "dmq.disk.reserve.bytes"

    /// Asks the cluster. A node that is cut off from the others has outdated metadata, so the leader of the
    /// metadata quorum is asked if possible.
    ///
    /// Each of the three steps has a third of the time, because a broker that does not respond uses up what
    /// it is given, and the report should tell what the others know.
    /// - Parameter milliseconds: for the whole report.
    init(_ client: Client, milliseconds: Int64) async throws {
        let step = max(milliseconds / 3, 1)
        let first = Admin(client).within(milliseconds: step)
        async let leaderSearch = try? first.describeQuorum()
        cluster = try await first.describeCluster(includesFenced: true)
        quorum = await leaderSearch
        quorumTime = SystemClock().wallClockMilliseconds()

        var source = Admin(client)
        if let leader = quorum?.leaderID, cluster.brokers.contains(where: { $0.id == leader }) {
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
        async let levels = try? last.describeFeatures()
        let (hasController, described) = (quorum != nil, topics)
        async let balancing = hasController ? try? last.describeBalance(moveLimit: 0) : nil
        async let electable = Self.candidates(in: described, last)

        replication = await followers
        balance = await balancing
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
    }
}
