import Base
import DMQClient
internal import TextFormats

/// Explains the acknowledged records that subscriptions lack, from what the logs have. All machines of a run
/// call it at the same step, and get the same findings.
final class Audit {
    /// Each record counts once for each of its subscriptions.
    struct Findings: Equatable {
        /// The log should have them, and does not.
        var lostCount = 0
        /// The log has them, or may have them at offsets that no consumer has reached.
        var unreadCount = 0
        /// Retention, compaction or a request has deleted them before they were read.
        var deletedCount = 0
        /// Whether a quota holds consumers back.
        var isThrottled = false
    }

    private static let readingNanoseconds: UInt64 = 10_000_000_000
    /// How long the brokers may take to tell the bounds of their logs: enough for an election.
    private static let askingNanoseconds: (least: UInt64, perPartition: UInt64) = (20_000_000_000, 1_000_000)

    /// The missing records that will not come any more, as of the last findings.
    private(set) var goneCount = 0
    private let inspection: LogInspection
    private let fleet: Fleet
    private let conductor: Conductor
    private var last: (outcome: Result<Findings, LoadError>, total: Counts)?

    init(_ inspection: LogInspection, _ fleet: Fleet, _ conductor: Conductor) {
        (self.inspection, self.fleet, self.conductor) = (inspection, fleet, conductor)
    }

    /// How often each record is to be read.
    var readCount: Int { inspection.run.workload.subscriptionsPerTopic }

    /// Whether a log has every record as soon as that counts as written, and shows it.
    var isImmediate: Bool {
        let acknowledgement = inspection.settings.producer.acknowledgement
        return acknowledgement == .all || acknowledgement == .leader && inspection.cluster.replicaCount == 1
    }

    /// Looks at the logs. No record may be on its way to the brokers.
    func examine() async -> Result<Findings, LoadError> {
        let before = await conductor.sum(fleet.counts)
        let isShort = before.missingCount(readCount: readCount) > 0
        let known = await knownOffsets(withGaps: isShort)
        let isThrottled = before[.throttledConsumers] > 0
        // The inspection is under the same quota, and would take its bytes from the consumers.
        let reading = isShort ? (isThrottled ? 0 : Self.readingNanoseconds) : nil
        let asking =
            Self.askingNanoseconds.least + Self.askingNanoseconds.perPartition
            * UInt64(inspection.totalPartitionCount)
        let logs = await conductor.delegate("looking at the logs", nanoseconds: asking + (reading ?? 0)) {
            [inspection] in
            try await inspection.inspect(known, readingNanoseconds: reading)
        }
        // A record that is read meanwhile counts both as read and as in the log, which accuses no cluster.
        let total = await conductor.sum(fleet.counts)
        let outcome = logs.map { logs in
            var findings = Findings(total + logs, readCount: readCount)
            findings.isThrottled = isThrottled
            goneCount = total.missingCount(readCount: readCount) - findings.unreadCount
            return findings
        }
        last = (outcome, total)
        return outcome
    }

    /// The last findings, or new ones if records were written or read since.
    func conclude(_ total: Counts) async -> Result<Findings, LoadError> {
        if let last, last.total[.written] == total[.written], last.total[.read] == total[.read] {
            return last.outcome
        }
        return await examine()
    }

    private func knownOffsets(withGaps: Bool) async -> [KnownOffsets] {
        let own = fleet.knownOffsets(withGaps: withGaps)
        let messages = await conductor.withMeeting { meeting in
            try await meeting.gather { json in
                json.array("known") { json in for one in own { json.object(one.write) } }
            }
        }
        return messages?.flatMap { ($0["known"]?.array ?? []).map { KnownOffsets($0) } } ?? own
    }
}

extension Audit.Findings {
    /// - Parameter counts: those of the clients, and those of an inspection.
    init(_ counts: Counts, readCount: Int) {
        self.init()
        var rest = counts.missingCount(readCount: readCount)
        func explain(atMost count: Int) -> Int {
            defer { rest -= min(rest, count) }
            return min(rest, count)
        }
        // Logs with too few offsets have lost records, also if these were read in time.
        let placeless = max(0, counts[.written] - counts[.logOffsets]) * readCount
        // What is certain comes first, and then the offsets that may have had no record.
        unreadCount = explain(atMost: counts[.logUnread])
        deletedCount = explain(atMost: counts[.logDeleted])
        unreadCount += explain(atMost: counts[.logUnseen])
        if counts[.logCompacts] > 0 { deletedCount += explain(atMost: max(0, rest - placeless)) }
        lostCount = max(rest, placeless, counts[.truncated])
    }
}
