internal import Base
internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// A log of records in a folder, which survives crashes and power failures.
///
/// ```swift
/// let log = try await DurableLog(folder: "events")
/// try await log.append(NewRecord(value: Array("hello".utf8)))
/// for try await record in log.read() { print(record.offset) }
/// try await log.close()
/// ```
///
/// Any number of tasks may use a log at once. It has a thread of its own for the disk, so its calls do not
/// block Swift's threads. A log that is released without ``close()`` closes itself on that thread. Errors are
/// lost then, and the process may end before its records are synced.
public final class DurableLog: Sendable {
    /// The folder of the log, as it was given.
    public let folder: String
    /// The damage that recovery found when it opened the log. Reads that reach damage throw it; all other
    /// records stay readable. A log that was closed properly is opened without reading its records.
    public let damage: [DurableLogError]

    let status: Waiters<LogStatus>
    private let absolutePath: String
    private let thread: MailboxThread<LogRequest>
    /// The bytes that further appends may take.
    let freeBytes: Waiters<Int>
    private let options: LogOptions
    private let clock: any TimeSource

    /// Opens the log in `folder`, and recovers it after a crash. A missing or empty folder gets a new log.
    /// - Throws: ``DurableLogError/inUse(path:)`` while another log or a broker has the folder, and
    ///   ``DurableLogError/notALog(path:reason:)`` if it has other data. If recovery had to end the log at
    ///   damage, each call throws ``DurableLogError/recordsLost(path:position:reason:)`` until
    ///   ``acceptLoss(in:)`` is called.
    public convenience init(folder: String, options: LogOptions = LogOptions()) async throws(DurableLogError)
    {
        try await self.init(folder: folder, options: options, on: .system)
    }

    init(folder: String, options: LogOptions, on platform: LogPlatform) async throws(DurableLogError) {
        try options.validate()
        let place = try LogFolder(path: folder, platform: platform)
        await ReleasedLogs.wait(for: place.path)
        let status = Waiters(LogStatus(), areServedInOrder: false)
        thread = try MailboxThread(name: "dmq-log") { LogLoop.run(in: place, options, $0, status) }
        await status.waitIgnoringCancellation { $0.phase != .opening }
        if let failure = status.state.openingFailure { throw failure }
        (self.folder, self.options, self.status) = (folder, options, status)
        (absolutePath, damage, clock) = (place.path, status.state.damage, platform.clock)
        freeBytes = Waiters(options.bufferByteCount, areServedInOrder: true)
    }

    deinit { ReleasedLogs.add(absolutePath, status) }

    /// Lets a log be opened again after ``DurableLogError/recordsLost(path:position:reason:)``. It then ends
    /// before the damage, and new records get the offsets of the lost ones. A later loss is thrown again.
    /// - Returns: the folders with the bytes that recovery has taken out of the log. The log never deletes
    ///   them. Without a loss there are none, and nothing changes.
    @discardableResult
    public static func acceptLoss(in folder: String) async throws(DurableLogError) -> [String] {
        try await acceptLoss(in: folder, on: .system)
    }

    static func acceptLoss(in folder: String, on platform: LogPlatform) async throws(DurableLogError)
        -> [String]
    {
        let losses = try LogFolder(path: folder, platform: platform).losses
        return try await JobThread(name: "dmq-log").perform { try losses.accept() }
    }

    /// The offsets that can be read now. The upper bound follows the last append that has completed.
    public var offsets: Range<Int64> { status.state.offsets }

    /// The requests that the log's thread has not taken yet.
    var requestCount: Int { thread.messageCount }

    // MARK: Appending

    /// Appends one record.
    /// - Returns: its offset.
    @discardableResult
    public func append(
        _ record: NewRecord, durability: AppendDurability = .synced, codec: LogCodec = .none
    ) async throws(DurableLogError) -> Int64 {
        try await append([record], durability: durability, codec: codec).lowerBound
    }

    /// Appends records as one batch: a crash keeps all of them or none.
    ///
    /// Appends complete in the order of their offsets, and those that wait together share one sync.
    /// Cancellation ends only the wait for ``LogOptions/bufferByteCount``, and nothing is appended then.
    /// - Returns: the offsets of the records.
    /// - Throws: ``DurableLogError/tooLarge(byteCount:limit:)`` above ``LogOptions/maximumBatchByteCount``.
    @discardableResult
    public func append(
        _ records: [NewRecord], durability: AppendDurability = .synced, codec: LogCodec = .none
    ) async throws(DurableLogError) -> Range<Int64> {
        let now = clock.wallClockMilliseconds()
        let byteCount = try BatchEncoder.byteCount(of: records, defaultTimestamp: now)
        let reserved = try await reserve(byteCount)
        defer { freeBytes.change { $0 += reserved } }
        var batch = LogBatch(capacity: byteCount, defaultTimestamp: now)
        for record in records { try batch.append(record) }
        return try await submit(batch.finish(codec), durability)
    }

    /// Appends a batch. Without a codec its memory is written as it is. In all else this is like appending
    /// an array of records.
    /// - Returns: the offsets of the records.
    @discardableResult
    public func append(
        _ batch: consuming LogBatch, durability: AppendDurability = .synced, codec: LogCodec = .none
    ) async throws(DurableLogError) -> Range<Int64> {
        let reserved = try await reserve(batch.byteCount)
        defer { freeBytes.change { $0 += reserved } }
        return try await submit(batch.finish(codec), durability)
    }

    /// Returns when all appends that completed before this call are synced.
    public func sync() async throws(DurableLogError) { _ = try await submit(nil, .synced) }

    /// Waits until the buffer has room for a batch. One that exceeds the whole buffer goes alone.
    /// - Returns: the bytes to give back.
    private func reserve(_ byteCount: Int) async throws(DurableLogError) -> Int {
        guard byteCount <= options.batchLimit else {
            throw .tooLarge(byteCount: byteCount, limit: options.batchLimit)
        }
        let wanted = min(byteCount, options.bufferByteCount)
        try await freeBytes.wait { free in
            guard free >= wanted else { return false }
            free -= wanted
            return true
        }
        return wanted
    }

    private func submit(_ batch: BufferSlice?, _ durability: AppendDurability) async throws(DurableLogError)
        -> Range<Int64>
    {
        try await withReply { reply in
            if !thread.post(.append(batch, durability, reply)) { reply.fail(.closed) }
        }
    }

    // MARK: Reading

    /// The records from `start` up to the end that the log has at this call.
    public func read(from start: ReadStart = .first) -> LogRecords {
        let end = offsets.upperBound
        return LogRecords(LogCursor(self, from: start.fixingEnd(at: end), upTo: end), from: start)
    }

    /// The records from `start` on, including those that are appended later.
    ///
    /// The sequence ends when the log is closed and all its records were read. It throws
    /// ``DurableLogError/closed`` if records are left then, and ``DurableLogError/cancelled`` when its task
    /// is cancelled.
    public func follow(from start: ReadStart = .first) -> LogRecords {
        LogRecords(LogCursor(self, from: start.fixingEnd(at: offsets.upperBound), upTo: nil), from: start)
    }

    // MARK: Deleting and closing

    /// Deletes the records before `offset`. On return that is durable, and the segments that have no later
    /// records are removed, except for the newest.
    /// - Throws: ``DurableLogError/offsetOutOfRange(offset:available:)`` if `offset` is after the log's end.
    public func trim(before offset: Int64) async throws(DurableLogError) {
        try await perform { log throws(DurableLogError) in try log.trim(before: Offset(offset)) }
    }

    /// Replaces ``LogOptions/retention`` until the log is closed, and deletes what exceeds the new limits.
    public func retain(_ policy: RetentionPolicy) async throws(DurableLogError) {
        try policy.validate()
        try await perform { log throws(DurableLogError) in try log.retain(policy) }
    }

    /// Completes the appends that are under way, syncs all records and unlocks the folder. Further calls
    /// have the same result as the first.
    /// - Throws: if the records could not be synced. The log is closed in any case.
    public func close() async throws(DurableLogError) {
        thread.closeMailbox()
        await status.waitIgnoringCancellation { $0.phase == .closed }
        if let failure = status.state.failure { throw failure }
    }

    /// Runs `work` on the log's thread.
    func perform<Value: Sendable>(
        _ work: @escaping @Sendable (OpenLog) throws(DurableLogError) -> Value
    ) async throws(DurableLogError) -> Value {
        try await withReply { reply in
            let request = LogRequest.perform { log in
                reply.complete { () throws(DurableLogError) in try work(log) }
            }
            if !thread.post(request) { reply.fail(.closed) }
        }
    }
}
