internal import LogStorage
internal import RecordFormat

/// Observes a log for the replica that owns the relay. A log refers to its observer weakly, and the runtime
/// counts all references to such an object in a side table, at three times the cost.
final class ObserverRelay: PartitionLogObserver {
    private unowned let replica: any PartitionLogObserver

    init(to replica: any PartitionLogObserver) { self.replica = replica }

    var defersPurging: Bool { replica.defersPurging }

    func logAdvanced(_ log: PartitionLog) { replica.logAdvanced(log) }

    func logLostAppends(_ log: PartitionLog, from offset: Offset, because error: LogError) {
        replica.logLostAppends(log, from: offset, because: error)
    }
}
