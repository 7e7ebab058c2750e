internal import ClusterRules

/// The problems of a cluster in words, with what to do about each. Severe problems come first.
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

    mutating func add(_ problem: QuorumProblem) {
        func add(_ message: String, _ hint: String) { self.add(problem.isSevere, .quorum, message, hint) }
        let restart = "Start controllers until a majority of them is running."
        switch problem {
        case .noLeader:
            add("The controllers have no leader. Topics, settings and leaders cannot change.", restart)
        case .noMajority:
            add("The controllers have no majority. Topics, settings and leaders cannot change.", restart)
        case .silentVoter(let id):
            add(
                "Controller \(id) does not follow the metadata log.",
                "Start it, or look at its log. The cluster needs a majority of its controllers.")
        case .otherDisk(let id):
            add(
                "Controller \(id) has a new disk, or two nodes have its ID.",
                "Replace no other disk until it votes again. If that takes long, look at its log.")
        case .bareMajority:
            add(
                "After the loss of another controller there is no majority.",
                "Start the missing controllers before you stop another one.")
        }
    }

    /// Adds a finding that is more than advice.
    mutating func add(_ finding: Finding) {
        let subject: Subject =
            switch finding.subject {
            case .quorum: .quorum
            case .broker: .broker
            case .partitions: .partitions
            }
        add(finding.severity == .broken, subject, Self.sentence(finding.text), Self.sentence(finding.remedy))
    }

    /// A name of a command keeps its spelling.
    static func sentence(_ text: String) -> String {
        (text.hasPrefix("dmq") ? text : text.prefix(1).uppercased() + text.dropFirst()) + "."
    }

    mutating func noteOffline(broker: Int32) {
        add(
            false, .broker, "Broker \(broker) is offline.",
            "Start it, or look at its log. If it is gone for good, run dmq broker replace.")
    }

    /// Adds a broker that is online according to the metadata, but has not described its directories.
    mutating func noteSilent(broker: Int32) {
        add(false, .broker, "Broker \(broker) does not respond.", "Look at its log, and at its network.")
    }

    mutating func add(_ partitions: PartitionCounts) {
        for problem in PartitionProblem.allCases {
            guard let count = partitions.problems[problem] else { continue }
            func add(_ state: String, _ hint: String) {
                let subject = count == 1 ? "1 partition" : "\(count) partitions"
                self.add(problem.isSevere, .partitions, "\(subject) \(state)", hint)
            }
            switch problem {
            case .offline:
                add("without a leader cannot be used.", "Start the brokers that have their replicas.")
            case .underMinimum:
                add(
                    "with too few in-sync replicas refuse records with acks=all.",
                    "Start the missing brokers, or lower min.insync.replicas.")
            case .underReplicated:
                add(
                    "have replicas that are not in sync.",
                    "Wait if a broker was just started. Otherwise look for an offline broker or a full disk.")
            }
        }
    }

    mutating func add(_ problem: DirectoryProblem, of directory: String, broker: Int32) {
        func add(_ state: String, _ hint: String) {
            self.add(problem.isSevere, .disk, "Log directory \(directory) of broker \(broker) \(state)", hint)
        }
        let makeRoom = "Free some space, lower the retention of large topics, or add a disk."
        switch problem {
        case .lostRecords(let count):
            self.add(
                problem.isSevere, .partitions,
                "Broker \(broker) has lost committed or possibly committed records in \(directory) that a "
                    + "new leader lacked: \(count).",
                "The broker's log names partitions and offsets. Produce the records again, or restore a "
                    + "backup.")
        case .offline:
            add(
                "has failed.", "Look at the broker's log, repair or replace the disk, and restart the broker."
            )
        case .full: add("is full and accepts no records.", makeRoom)
        case .slow, .hanging:
            add(
                problem == .slow ? "is slow: its disk stalls." : "hangs: its disk does not answer.",
                "Look at the kernel's log, and repair or replace the disk. Other in-sync replicas lead until "
                    + "it has recovered.")
        case .nearlyFull: add("is nearly full.", makeRoom)
        }
    }
}
