internal import Base
internal import LogStorage
internal import SystemIO

/// What a task asks of the log's thread.
enum LogRequest: Sendable {
    /// Without a batch, it only waits for the earlier appends to reach the durability.
    case append(BufferSlice?, AppendDurability, Reply<Range<Int64>>)
    case perform(@Sendable (OpenLog) -> Void)
}

/// What the log's thread tells all tasks.
struct LogStatus: Sendable {
    /// The phases follow each other in this order. A log that cannot be opened skips `open`.
    enum Phase { case opening, open, closed }

    var phase = Phase.opening
    var offsets: Range<Int64> = 0..<0
    var damage: [DurableLogError] = []
    var openingFailure: DurableLogError?
    /// The error that has ended the use of the disk, or that closing has met.
    var failure: DurableLogError?
}

/// The life of a log's thread. Each round takes all requests that have come, and ends with one turn of the
/// engine, so that their appends share a write and a sync.
enum LogLoop {
    /// Requests cannot end a wait for the disk, so the thread looks for them this often during a slow sync.
    private static let syncWaitNanoseconds: UInt64 = 1_000_000

    static func run(
        in folder: LogFolder, _ options: LogOptions, _ mailbox: Mailbox<LogRequest>,
        _ status: Waiters<LogStatus>
    ) {
        do {
            // The log is released first, so that a closed one has no descriptors.
            let failure = serve(try OpenLog(folder, options, status), mailbox)
            status.change { ($0.phase, $0.failure) = (.closed, failure) }
        } catch {
            status.change { ($0.phase, $0.openingFailure) = (.closed, error) }
        }
    }

    /// - Returns: the result of closing the log.
    private static func serve(_ log: OpenLog, _ mailbox: Mailbox<LogRequest>) -> DurableLogError? {
        var requests: [LogRequest] = []
        var (isOpen, idleNanoseconds) = (true, UInt64(0))
        while isOpen {
            isOpen = mailbox.takeMessages(into: &requests, waitNanoseconds: idleNanoseconds)
            for request in requests {
                switch request {
                case .append(let batch, let durability, let reply): log.append(batch, durability, reply)
                case .perform(let work): work(log)
                }
            }
            // Returns the buffers to their pool before the tasks need the next ones.
            requests.removeAll(keepingCapacity: true)
            idleNanoseconds = log.turn(waitNanoseconds: syncWaitNanoseconds)
        }
        return log.close()
    }
}
