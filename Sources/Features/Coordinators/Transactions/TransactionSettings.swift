/// The settings of a transaction coordinator. Times are in milliseconds.
public struct TransactionSettings: Hashable, Sendable {
    /// The longest transaction time-out that a producer may request (`transaction.max.timeout.ms`).
    public var maximumTimeout: Int64 = 900_000
    /// How long an unused transactional ID is kept (`transactional.id.expiration.ms`).
    public var idExpiration: Int64 = 604_800_000
    /// The interval between checks for timed-out transactions
    /// (`transaction.abort.timed.out.transaction.cleanup.interval.ms`).
    public var timeoutCheck: Int64 = 10_000
    /// The interval between checks for expired transactional IDs
    /// (`transaction.remove.expired.transaction.cleanup.interval.ms`).
    public var expirationCheck: Int64 = 3_600_000
    /// How long a request may wait for the previous transaction's markers
    /// (`add.partitions.to.txn.retry.backoff.max.ms`).
    public var markerWaitMilliseconds: Int64 = 100
    /// The maximum length of a transactional ID in UTF-8 bytes. The IDs that stream processing frameworks
    /// generate have up to a few hundred bytes.
    public var maximumIDByteCount = 1_024
    /// The maximum number of transactional IDs in one partition of `__transaction_state`
    /// (`dmq.coordinator.max.entries`). Each ID takes about 300 bytes of memory.
    public var maximumIDCount = Int(Int32.max)
    /// The maximum encoded size of one transaction's list of partitions. The list is stored in a single
    /// record at each state change, and that record must always fit into one batch.
    public var maximumPartitionByteCount = 512 << 10
    /// The delay before retrying a CompleteCommit or CompleteAbort record that the log refused.
    public var retry: Int64 = 1_000

    public init() {}
}
