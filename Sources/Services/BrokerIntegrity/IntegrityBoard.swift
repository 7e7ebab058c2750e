internal import Base
internal import BrokerCore
internal import LogStorage
internal import RaftController
internal import RecordFormat

/// Where the lanes of a node publish what they know about damage. Thread-safe.
final class IntegrityBoard: Sendable {
    struct State: Sendable {
        /// The damage of each lane's logs, by the lane's index.
        var damage: [Int: [TopicPartition: [IntegrityStatus.Damage]]] = [:]
        /// The logs that the scrubber's last pass could not read.
        var unscrubbed: [IntegrityStatus.Damage] = []
        /// The progress of the scrubber, and the counts that no `DamageLedger` has.
        var figures = IntegrityStatus()
        /// Identifies the scrubber's pass. The steps of an earlier pass end when it changes.
        var passNumber = 0
    }

    let state = Locked(State())
    private let store: LogStore
    private let metadataLog: Locked<MetadataLogIntegrity?>

    init(_ broker: BrokerLane) {
        store = broker.core.logs.store
        metadataLog = broker.controller.metadataLogIntegrity
    }

    var status: IntegrityStatus {
        let state = state.withLock { $0 }
        var status = state.figures
        for totals in store.directories.map(\.directory.ledger.totals) {
            status.foundCount += totals.foundCount
            status.repairedCount += totals.repairedCount
            status.recentRepairs += totals.recentRepairs.map {
                .init(timeMilliseconds: $0.timeMilliseconds, path: $0.path, reason: $0.reason)
            }
        }
        status.recentRepairs.sort { $0.timeMilliseconds < $1.timeMilliseconds }
        status.recentRepairs = status.recentRepairs.suffix(DamageLedger.repairLimit)
        status.damage = state.damage.values.joined().sorted { $0.key.precedes($1.key) }.flatMap(\.value)
        status.damage += state.unscrubbed
        guard let log = metadataLog.withLock({ $0 }) else { return status }
        status.foundCount += log.foundCount
        status.repairedCount += log.repairedCount
        if let reason = log.damage {
            let partition = MetadataLog.partition
            status.damage.append(
                .init(
                    partition: partition, offsets: Offset.zero..<Offset.zero, path: "\(partition)",
                    reason: reason, obstacle: nil))
        }
        return status
    }
}
