import Base
import Broker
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
    }

    /// A partition whose replicas move between brokers. That is no problem.
    struct Move {
        let partition: TopicPartition
        let state: ReplicaState
    }

    private(set) var problems: [Problem] = []
    private(set) var moves: [Move] = []
    private(set) var summary = ""
    /// No problems: a cluster may keep its feature levels on purpose.
    let advice: [FeatureAdvice]

    /// A voter that has not fetched for this time counts as missing.
    static let silenceMilliseconds: Int64 = 5_000
    /// A full disk needs this free space in addition to the reserve before it accepts records again.
    static let reopenByteCount: Int64 = 1 << 20

    init(_ report: Report) {
        advice = FeatureAdvice.all(levels: report.features, brokerCount: report.cluster.brokers.count)
        if let quorum = report.quorum {
            look(at: quorum, report.quorumTime)
        } else {
            add(true, "the metadata quorum has no leader")
        }
        for broker in report.cluster.brokers where broker.isFenced {
            add(false, "broker \(broker.id) is offline")
        }
        for (broker, error) in report.silentBrokers.sorted(by: { $0.key < $1.key }) {
            add(false, "broker \(broker) does not respond: \(error.fact)")
        }
        look(at: report.directories, report.reserves)
        for topic in report.topics.sorted(by: { $0.name < $1.name }) { look(at: topic, report) }
        let partitionCount = report.topics.reduce(0) { $0 + $1.partitions.count }
        summary =
            "\(TopicCommand.count(report.cluster.brokers.count, "broker")), "
            + "\(TopicCommand.count(report.quorum?.voters.count ?? 0, "voter")), "
            + "\(TopicCommand.count(report.topics.count, "topic")) with "
            + TopicCommand.count(partitionCount, "partition")
    }

    private mutating func add(_ isSevere: Bool, _ text: String) {
        problems.append(Problem(isSevere: isSevere, text: text))
    }

    private mutating func look(at quorum: QuorumDescription, _ now: Int64) {
        let silent = quorum.voters.filter { voter in
            voter.id != quorum.leaderID
                && (voter.lastFetchTimestamp.map { now - $0 > Self.silenceMilliseconds } ?? true)
        }
        for voter in silent { add(false, "voter \(voter.id) does not follow the metadata") }
        let (followingCount, majority) = (quorum.voters.count - silent.count, quorum.voters.count / 2 + 1)
        if followingCount < majority {
            add(true, "the metadata quorum has no majority: nothing about the cluster can change")
        } else if !silent.isEmpty, followingCount == majority {
            add(false, "after the loss of another voter the metadata quorum has no majority")
        }
    }

    private mutating func look(at directories: [LogDirectoryDescription], _ reserves: [Int32: Int64]) {
        for directory in directories {
            let name = "log directory \(directory.path) of broker \(directory.broker)"
            if directory.lostRecordCount > 0 {
                let records = TopicCommand.count(Int(directory.lostRecordCount), "record")
                add(
                    true,
                    "\(name) has lost \(records), committed or possibly committed, that a new leader lacked; "
                        + "the broker's log names the partitions")
            }
            if let fault = directory.fault {
                add(true, "\(name) is offline: \(fault)")
            } else if let free = directory.usableByteCount {
                let reserve = reserves[directory.broker] ?? 0
                if free >= reserve + Self.reopenByteCount { continue }
                add(
                    true,
                    "\(name) is full and accepts no records: \(ByteCountText.format(free)) free"
                        + (reserve > 0 ? ", \(ByteCountText.format(reserve)) reserved" : ""))
            }
        }
    }

    private mutating func look(at topic: TopicDescription, _ report: Report) {
        for partition in topic.partitions {
            let name = TopicPartition(topic: topic.name, partition: partition.partition)
            let state = ReplicaState(
                partition: partition, move: report.moves[name], replication: report.replication[name])
            if state.move != nil { moves.append(Move(partition: name, state: state)) }
            let missing = partition.replicas.filter {
                !partition.inSyncReplicas.contains($0) && !(state.move?.adding.contains($0) ?? false)
            }
            if partition.leader == nil {
                add(true, "\(name) has no leader; its replicas are on \(Self.list(partition.replicas))")
            } else if !missing.isEmpty {
                add(
                    state.isUnderMinimum,
                    "\(name) is not in sync on \(Self.list(missing))" + Self.consequence(state)
                        + Self.lag(of: missing, state))
            }
        }
    }

    private static func consequence(_ state: ReplicaState) -> String {
        if state.isUnderMinimum { return ", which min.insync.replicas asks for: acks=all is refused" }
        return state.isAtMinimum ? "; after another failure acks=all is refused" : ""
    }

    private static func lag(of missing: [Int32], _ state: ReplicaState) -> String {
        guard let count = state.missingRecordCount(on: missing), count > 0 else { return "" }
        return " (\(TopicCommand.count(count, "record")) behind)"
    }

    private static func list(_ ids: [Int32]) -> String {
        (ids.count == 1 ? "broker " : "brokers ") + ids.map { "\($0)" }.joined(separator: ", ")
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

        replication = await followers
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
