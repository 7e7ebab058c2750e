internal import Broker

/// Finds out what is wrong with a cluster, and what to do about it. Severe problems come first.
struct ClusterProblems {
    enum Subject: String {
        case quorum = "QUORUM"
        case broker = "BROKER"
        case partitions = "PARTITIONS"
        case disk = "DISK"
    }

    struct Problem {
        /// Something does not work now. Otherwise it may stop working after one more failure.
        let isSevere: Bool
        let subject: Subject
        let message: String
        let hint: String
    }

    private var found: [Problem] = []

    var all: [Problem] { found.filter(\.isSevere) + found.filter { !$0.isSevere } }

    private mutating func add(_ isSevere: Bool, _ subject: Subject, _ message: String, _ hint: String) {
        found.append(Problem(isSevere: isSevere, subject: subject, message: message, hint: hint))
    }

    /// A voter that has not fetched for this time counts as missing.
    private static let silenceMilliseconds: Int64 = 5_000

    mutating func look(at quorum: RaftEndpoints.Quorum, now: Int64) {
        if quorum.leaderID < 0 {
            return add(
                true, .quorum, "The controllers have no leader. Topics, settings and leaders cannot change.",
                "Start controllers until a majority of them is running.")
        }
        for voter in quorum.currentVoters where voter.replicaID != quorum.leaderID {
            guard now - voter.lastFetchTimestamp > Self.silenceMilliseconds else { continue }
            add(
                false, .quorum, "Controller \(voter.replicaID) does not follow the metadata log.",
                "Start it, or look at its log. The cluster needs a majority of its controllers.")
        }
    }

    mutating func noteOffline(broker: Int32) {
        add(
            false, .broker, "Broker \(broker) is offline.",
            "Start it, or look at its log. If it is gone for good, move its replicas to other brokers.")
    }

    mutating func look(at partitions: PartitionCounts) {
        if partitions.offline > 0 {
            add(
                true, .partitions, "\(Self.count(partitions.offline)) without a leader cannot be used.",
                "Start the brokers that have their replicas.")
        }
        if partitions.underMinimum > 0 {
            add(
                true, .partitions,
                "\(Self.count(partitions.underMinimum)) with too few in-sync replicas refuse records with "
                    + "acks=all.", "Start the missing brokers, or lower min.insync.replicas.")
        } else if partitions.underReplicated > 0 {
            add(
                false, .partitions,
                "\(Self.count(partitions.underReplicated)) have replicas that are not in sync.",
                "Wait if a broker was just started. Otherwise look for an offline broker or a full disk.")
        }
    }

    mutating func noteLost(recordCount: Int64, in directory: String, ofBroker broker: Int32) {
        if recordCount <= 0 { return }
        add(
            true, .partitions,
            "Broker \(broker) has lost committed or possibly committed records in \(directory) that a new "
                + "leader lacked: \(recordCount).",
            "The broker's log names partitions and offsets. Produce the records again, or restore a backup.")
    }

    private static func count(_ number: Int) -> String {
        number == 1 ? "1 partition" : "\(number) partitions"
    }

    /// Below this share of its volume a log directory counts as nearly full.
    private static let scarceShare = 0.05

    /// - Parameters:
    ///   - free: bytes; negative if not known. So `total`.
    mutating func look(
        at directory: String, ofBroker broker: Int32, isOffline: Bool, free: Int64, total: Int64
    ) {
        if isOffline {
            add(
                true, .disk, "Log directory \(directory) of broker \(broker) has failed.",
                "Look at the broker's log, repair or replace the disk, and restart the broker.")
        } else if total > 0, free >= 0, Double(free) < Double(total) * Self.scarceShare {
            add(
                false, .disk, "Log directory \(directory) of broker \(broker) is nearly full.",
                "Free some space, lower the retention of large topics, or add a disk.")
        }
    }
}
