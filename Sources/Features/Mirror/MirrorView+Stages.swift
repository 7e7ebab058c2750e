internal import Base
internal import ClusterMetadata
public import KafkaProtocol
public import RecordFormat

// | stage | left for | when |
// | --- | --- | --- |
// | fenced | cutting | `dmq mirror reverse` has saved the records |
// | cutting | following | all in-sync replicas are truncated |
// | following | draining | `dmq mirror promote` |
// | draining | stopping | `PromotionWatch` agrees |
// | following, draining | stopping | `dmq mirror failover` |
// | fenced | promoted | `dmq mirror failover`, which calls the reversal off |
// | stopping | aborting | all in-sync replicas have the same end, which is stored |
// | aborting | promoted | all in-sync replicas have a marker for each transaction |
//
// Each stage is stored, and what leaders do in it can be repeated, so any broker may crash at any point.

extension MirrorView {
    /// Well below what the controller accepts at once. Further topics come with the next update.
    private static let partitionsPerUpdate = 2_000

    /// The steps for which the leaders are ready, and the stops that they have found; nil if there are none.
    public func nextSteps(_ reports: MirrorReports, now: Timestamp) -> UpdateMirrorRequest? {
        var changes: [UpdateMirrorRequest.Topic] = []
        var count = 0
        for topic in topics {
            guard let change = topic.stage.follows ? topic.newStops(reports) : topic.nextStage(reports, now)
            else { continue }
            count += topic.numbers.count
            if count > Self.partitionsPerUpdate, !changes.isEmpty { break }
            changes.append(change)
        }
        return changes.isEmpty ? nil : update(changes)
    }
}

extension MirrorView.Topic {
    /// A stop is stored, because the source's retention may delete the batch that shows the difference.
    fileprivate func newStops(_ reports: MirrorReports) -> UpdateMirrorRequest.Topic? {
        var change = change()
        for number in numbers {
            guard let report = reports[self, number], report.state == MirrorPartitionState.stopped.rawValue,
                state.stopReason(of: number) == nil
            else { continue }
            change.values.append(.init(name: MirroredTopic.stopKey(number), value: report.reason))
            if report.reason == PartitionCopy.purgeReason {
                change.values.append(
                    .init(name: MirroredTopic.gapsKey(number), value: "\(report.sourceEndOffset)"))
            }
        }
        return change.values.isEmpty ? nil : change
    }

    /// Whether the leader of a partition has done its part of a passing stage.
    func hasPassed(_ number: Int32, _ reports: MirrorReports) -> Bool {
        guard let report = reports.settled(self, number) else { return false }
        if stage == .cutting { return report.highWatermark <= state.end(of: number)?.offset ?? .zero }
        return stage == .stopping || report.openTransactions == 0
    }

    fileprivate func nextStage(_ reports: MirrorReports, _ now: Timestamp) -> UpdateMirrorRequest.Topic? {
        guard stage.isPassing, numbers.allSatisfy({ hasPassed($0, reports) }) else { return nil }
        if stage == .aborting { return change(to: .promoted) }
        if stage == .cutting {
            var next = change(to: .following)
            // No leader of the epochs that truncate may find copied records in its log.
            next.beginsLeaderEpoch = true
            next.set(.since, "\(now)")
            return next
        }
        var next = change(to: .aborting)
        for report in numbers.compactMap({ reports[self, $0] }) {
            var end = MirrorEnd(report.highWatermark)
            end.sourceOffset = report.sourceEndOffset
            end.lagMilliseconds = report.lagMilliseconds
            end.openTransactionCount = report.openTransactions
            next.values.append(.init(name: MirroredTopic.endKey(report.partitionIndex), value: end.text))
        }
        return next
    }
}

/// Decides when a promotion may go ahead: the copy has been equal to an unchanged source for a while, and
/// topics and group offsets were compared in that time.
public struct PromotionWatch: Sendable {
    private var quiet: (ends: [TopicPartition: Offset], since: Duration)?
    /// What the promotion waits for.
    public private(set) var blockers: [String] = []

    public init() {}

    /// Begins the wait anew.
    public mutating func block(_ reasons: [String]) {
        quiet = nil
        blockers = reasons
    }

    /// Takes the ends of both sides, after a round in which no group offset had to be copied.
    /// - Parameter topicsTime: the start of the last comparison of topics that found nothing to do.
    /// - Returns: the update that ends the copying, when its time has come.
    public mutating func observe(
        _ view: MirrorView, _ reports: MirrorReports, sourceEnds: [TopicPartition: Offset],
        topicsTime: Duration?,
        now: Duration, quietTime: Duration
    ) -> UpdateMirrorRequest? {
        let topics = view.drainingTopics
        var reasons = PartitionReasons()
        for topic in topics {
            for partition in topic.partitions {
                let report = reports.settled(topic, partition.partition)
                if let reason = Self.difference(report, sourceEnds[partition]) {
                    reasons.add(reason, partition)
                }
            }
        }
        guard reasons.lines.isEmpty else {
            block(reasons.lines)
            return nil
        }
        blockers = [
            "the source must get no records for \(quietTime.wholeMilliseconds) ms; stop its producers"
        ]
        guard let quiet, quiet.ends == sourceEnds else {
            quiet = (sourceEnds, now)
            return nil
        }
        guard now - quiet.since >= quietTime, let topicsTime, topicsTime >= quiet.since else { return nil }
        return view.update(
            topics.map { $0.change(to: .stopping) }, phase: view.mirror.phase == .promoting ? .ended : nil)
    }

    private static func difference(_ report: MirrorReports.Partition?, _ sourceEnd: Offset?) -> String? {
        guard let report else { return PartitionReasons.unreplicated }
        guard report.state == MirrorPartitionState.copying.rawValue else {
            return report.reason ?? "the last batch is not compared with the source yet"
        }
        guard let sourceEnd else { return "the source does not tell its end" }
        if report.highWatermark != sourceEnd { return "the copy does not end where the source does" }
        return report.openTransactions > 0 ? "a transaction is open at the source" : nil
    }
}
