internal import Balancing
internal import Base
internal import KafkaProtocol
internal import RecordFormat
internal import Settings
internal import TextFormats

/// What holds moves up, in the words that the command line, REST, the console and the log all use.
struct BlockerText: Sendable {
    /// What a blocker makes of the balancer's state while nothing moves.
    enum Effect: Sendable {
        /// It passes by itself.
        case waits
        /// It needs an operator.
        case blocks
        /// The cluster is as an operator has chosen.
        case none
    }

    /// The values of `BalanceResponse.Blocker.cause`, and of the label in metrics.
    enum Cause: String, CaseIterable, Sendable {
        case absentBroker = "absent-broker"
        case manyAbsentBrokers = "many-absent-brokers"
        case failedDirectory = "failed-directory"
        case demotedBroker = "demoted-broker"
        case noLoadReport = "no-load-report"
        case noLeader = "no-leader"
        case outOfSync = "out-of-sync"
        case failedMove = "failed-move"
        case noBroker = "no-broker"
        case noRack = "no-rack"
        case noSpace = "no-space"
        case placedByHand = "placed-by-hand"
        case copiesForLoadAreOff = "copies-for-load-are-off"
    }

    let cause: Cause
    var reason: MoveReason?
    var partitionCount = 0
    let message: String
    let remedy: String

    var effect: Effect {
        switch cause {
        case .absentBroker, .manyAbsentBrokers, .demotedBroker, .noLoadReport, .noLeader, .outOfSync,
            .failedMove, .failedDirectory:
            .waits
        case .noBroker, .noRack, .noSpace: .blocks
        case .placedByHand:
            reason == .lostBroker || reason == .drain || reason == .diskSpace ? .blocks : .none
        case .copiesForLoadAreOff: .none
        }
    }

    var answer: BalanceResponse.Blocker {
        BalanceResponse.Blocker(
            cause: cause.rawValue, reason: reason?.rawValue, partitionCount: Int32(clamping: partitionCount),
            message: message, remedy: remedy)
    }

    /// In whole seconds.
    static func text(milliseconds: Int64) -> String {
        let seconds = max(milliseconds, 0) / 1000
        return seconds < 60
            ? "\(seconds) s" : DurationText.format(nanoseconds: .nanoseconds(seconds: seconds))
    }

    private static func subject(_ count: Int, _ example: TopicPartition?) -> String {
        guard let example else { return "\(count) partitions" }
        return count == 1 ? "partition \(example)" : "\(count) partitions, such as \(example),"
    }

    /// Moves that were refused, cancelled by a user or not carried out, and wait before they are tried again.
    static func failedMoves(count: Int, example: TopicPartition) -> BlockerText {
        BlockerText(
            cause: .failedMove, partitionCount: count,
            message: "\(subject(count, example)) could not move a moment ago",
            remedy: "the balancer tries again within ten minutes; the controller's log has the reason")
    }

    /// Copies whose new replicas are in sync, but not all the others.
    static func unfinishedCopies(count: Int, example: TopicPartition) -> BlockerText {
        BlockerText(
            cause: .outOfSync, partitionCount: count,
            message:
                "\(subject(count, example)) cannot finish moving until all remaining replicas are in sync",
            remedy: "start the brokers of those replicas, or drain them")
    }
}

extension BlockerText {
    /// - Parameter restoresReplicas: whether absent brokers ever count as lost.
    init(_ blocker: Blocker, restoresReplicas: Bool) {
        let (cause, message, remedy) = Self.words(blocker, restoresReplicas: restoresReplicas)
        self.init(
            cause: cause, reason: blocker.reason, partitionCount: blocker.partitionCount, message: message,
            remedy: remedy)
    }

    private static func words(_ blocker: Blocker, restoresReplicas: Bool) -> (Cause, String, String) {
        let partitions = subject(blocker.partitionCount, blocker.example)
        let held = "\(partitions) cannot move"
        func future(_ time: Int64) -> String {
            restoresReplicas ? "; in \(text(milliseconds: time)) its replicas are restored elsewhere" : ""
        }
        switch blocker.cause {
        case .failedDirectory(let id, let remaining):
            let message = "a log directory of broker \(id) has failed\(future(remaining))"
            return (.failedDirectory, message, "repair or replace the disk, then restart the broker")
        case .absentBroker(let id, let remaining):
            return (
                .absentBroker, "broker \(id) is absent\(future(remaining))",
                "start it, or if it is gone for good: dmq broker drain \(id)"
            )
        case .manyAbsentBrokers(let ids):
            let list = ids.map { "\($0)" }.joined(separator: ", ")
            return (
                .manyAbsentBrokers,
                "brokers \(list) are absent, too many to count as lost",
                "check the network and start them; drain each that is gone for good with dmq broker drain"
            )
        case .demotedBroker(let id):
            return (
                .demotedBroker, "broker \(id) is demoted, so moves that can wait do so",
                "check its network and disks, or: dmq broker drain \(id)"
            )
        case .noLoadReport(let id):
            return (
                .noLoadReport, "broker \(id) has not reported its load, so leaders and load are not spread",
                "move it to dmq if it runs Kafka, or check its way to the controller"
            )
        case .noLeader:
            return (
                .noLeader, "\(held): there is no leader to copy from", "start a broker that has a replica"
            )
        case .outOfSync:
            return (
                .outOfSync, "\(held): other replicas are not in sync",
                "wait until they have caught up, or start their brokers"
            )
        case .noBroker:
            return (
                .noBroker, "\(held): all other brokers have a replica already or accept none",
                "add a broker, end a cordon, or lower the number of replicas"
            )
        case .noRack:
            return (
                .noRack, "\(held) without being in fewer racks",
                "add brokers so that all racks have about as many, or check \(BrokerSettings.rack.name)"
            )
        case .noSpace:
            return (
                .noSpace, "\(held): the other disks are too full",
                "add disks or brokers, or shorten retention"
            )
        case .placedByHand:
            return (
                .placedByHand,
                "\(held): placed by hand, or excluded by \(TopicSettings.balancerExclude.name)",
                "reassign by hand, or: dmq cluster balance --release"
            )
        case .copiesForLoadAreOff:
            return (
                .copiesForLoadAreOff,
                "\(partitions) would have to be copied to even out the load",
                "run dmq cluster balance --load, or set \(BrokerSettings.balancerLoadCopies.name)"
            )
        }
    }
}
