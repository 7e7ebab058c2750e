public import RecordFormat

/// Is notified when a log's appends are written, synced or lost. Called on the lane (thread) that owns the
/// log. One call may cover several appends.
public protocol PartitionLogObserver: AnyObject {
    /// `writtenEndOffset` or `syncedEndOffset` grew, or retention moved `logStartOffset`.
    func logAdvanced(_ log: PartitionLog)
    /// The accepted appends from `offset` on could not be written and are no longer in the log.
    func logLostAppends(_ log: PartitionLog, from offset: Offset, because error: LogError)

    /// Whether compaction has to keep expired tombstones and transaction markers for now.
    var defersPurging: Bool { get }
}

extension PartitionLogObserver {
    /// False by default. Only the leader of a replicated partition must keep expired tombstones, for its
    /// followers.
    public var defersPurging: Bool { false }
}

/// Observes a log for an object that the log must not keep alive.
public final class WeakLogObserver: PartitionLogObserver {
    private weak var observer: (any PartitionLogObserver)?

    public init(_ observer: any PartitionLogObserver) { self.observer = observer }

    public var defersPurging: Bool { observer?.defersPurging ?? false }

    public func logAdvanced(_ log: PartitionLog) { observer?.logAdvanced(log) }

    public func logLostAppends(_ log: PartitionLog, from offset: Offset, because error: LogError) {
        observer?.logLostAppends(log, from: offset, because: error)
    }
}
