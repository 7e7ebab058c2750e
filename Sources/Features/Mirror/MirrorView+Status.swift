internal import Base
internal import ClusterMetadata
internal import ClusterRules
public import KafkaProtocol
internal import RecordFormat

/// Collects partitions by a reason, for messages.
struct PartitionReasons {
    private var partitions: NameDictionary<[TopicPartition]> = [:]

    static let unreplicated = "a leader with enough in-sync replicas has to confirm the end"
    /// The status of each partition has the rest.
    private static let lineLimit = 10

    mutating func add(_ reason: String, _ partition: TopicPartition) {
        partitions[reason, default: []].append(partition)
    }

    var lines: [String] {
        Array(
            partitions.map { "\(shortList($0.value, limit: 3)): \($0.key)" }.sorted().prefix(Self.lineLimit))
    }
}

extension ManageMirrorResponse.Partition {
    /// The offsets that the copy lacks; -1 if that is unknown.
    public var lagRecords: Int64 {
        if endOffset < .zero || sourceEndOffset < .zero { return -1 }
        return max(sourceEndOffset - endOffset, 0)
    }
}

extension ManageMirrorResponse.Status {
    fileprivate static let spreading = "the last change has to reach "

    /// Whether all brokers act on the stages in this status.
    public var isKnownToAllBrokers: Bool { !blockers.contains { $0.hasPrefix(Self.spreading) } }
}

extension MirrorView {
    /// The status that the command line, REST and health show.
    /// - Parameter lagLimit: in milliseconds; a greater lag is a problem.
    public func status(_ reports: MirrorReports, includesPartitions: Bool, lagLimit: Int64)
        -> ManageMirrorResponse.Status
    {
        var status = ManageMirrorResponse.Status(name: mirror.name, state: state.rawValue)
        for key in MirrorOrder.optionKeys {
            if let value = mirror[key] { status.options.append(.init(name: key.rawValue, value: value)) }
        }
        var (problems, blockers) = (PartitionReasons(), PartitionReasons())
        var following: [ManageMirrorResponse.Partition] = []
        for topic in topics {
            let (stage, partitions) = (topic.stage, topic.numbers.map { topic.status(of: $0, reports) })
            for (place, partition) in zip(topic.partitions, partitions) {
                if stage.follows, let reason = partition.reason { problems.add(reason, place) }
                if stage == .fenced { problems.add("read-only until dmq mirror reverse has ended", place) }
                if stage.isPassing, !topic.hasPassed(place.partition, reports) {
                    blockers.add(partition.reason ?? PartitionReasons.unreplicated, place)
                }
            }
            if stage.follows { following += partitions }
            let lag = Self.lag(of: partitions)
            status.topics.append(
                ManageMirrorResponse.Topic(
                    name: topic.name, stage: stage.rawValue, sourceTopicID: topic.state.sourceID,
                    partitionCount: Int32(partitions.count),
                    stoppedCount: Int32(
                        partitions.count { $0.state == MirrorPartitionState.stopped.rawValue }),
                    lagRecords: lag.records, lagMilliseconds: lag.milliseconds,
                    partitions: includesPartitions ? partitions : []))
        }
        (status.lagRecords, status.lagMilliseconds) = Self.lag(of: following)
        (status.problems, status.blockers) = (problems.lines, blockers.lines)
        if status.lagMilliseconds > lagLimit, mirror.phase != .paused {
            status.problems.append("the copy is \(status.lagMilliseconds / 1000) s behind its source")
        }
        addBrokers(reports, to: &status)
        return status
    }

    private func addBrokers(_ reports: MirrorReports, to status: inout ManageMirrorResponse.Status) {
        if let supervisor = reports.supervisor {
            status.groupCount = supervisor.groupCount
            status.groupLagMilliseconds = supervisor.groupLagMilliseconds
            status.problems += supervisor.problems
            status.notes = supervisor.notes
            if isDraining { status.blockers += supervisor.blockers }
        }
        if let problem = reports.releaseProblem { status.problems.append(problem) }
        let behind = reports.revisions.filter { $0.value < mirror.revision }.keys.sorted()
        if !behind.isEmpty {
            status.blockers.append(ManageMirrorResponse.Status.spreading + brokerList(behind))
        }
    }

    private static func lag(of partitions: [ManageMirrorResponse.Partition]) -> (
        records: Int64, milliseconds: Int64
    ) {
        let lags = partitions.map(\.lagRecords)
        let sum: Int64 = lags.reduce(0) { $0.addingSaturated($1) }
        return (lags.contains(-1) ? -1 : sum, partitions.map(\.lagMilliseconds).max() ?? 0)
    }
}

extension MirrorReports {
    /// Brokers without mirrors would copy nothing, and let clients write.
    var releaseProblem: String? {
        outdatedBrokers.isEmpty ? nil : "mirrors need dmq instead of Kafka on \(brokerList(outdatedBrokers))"
    }
}

extension MirrorView.Topic {
    fileprivate func status(of number: Int32, _ reports: MirrorReports) -> ManageMirrorResponse.Partition {
        var status = ManageMirrorResponse.Partition(
            partitionIndex: number, leaderID: image.partitions[Int(number)].leader,
            state: MirrorPartitionState.unknown.rawValue, endOffset: Offset(-1), sourceEndOffset: Offset(-1),
            lagMilliseconds: -1)
        let stage = stage
        if stage == .aborting || stage == .promoted {
            // A partition that was added after the promotion has no copied records.
            let end = state.end(of: number) ?? MirrorEnd(.zero)
            status.state = MirrorPartitionState.idle.rawValue
            (status.endOffset, status.sourceEndOffset) = (end.offset, end.sourceOffset)
            (status.lagMilliseconds, status.openTransactions) = (
                end.lagMilliseconds, end.openTransactionCount
            )
        } else if let report = stage == .fenced ? reports.settled(self, number) : reports[self, number] {
            (status.state, status.reason) = (report.state, report.reason)
            (status.endOffset, status.sourceEndOffset) = (report.highWatermark, report.sourceEndOffset)
            (status.lagMilliseconds, status.openTransactions) = (
                report.lagMilliseconds, report.openTransactions
            )
        }
        if let reason = state.stopReason(of: number) {
            (status.state, status.reason) = (MirrorPartitionState.stopped.rawValue, reason)
        }
        return status
    }
}
