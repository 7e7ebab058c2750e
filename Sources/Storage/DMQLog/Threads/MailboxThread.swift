internal import Base
internal import SystemIO

/// The messages for one thread. Each has a task that waits for its reply, which bounds their number.
final class Mailbox<Message: Sendable>: @unchecked Sendable {
    // @unchecked: the mutable fields are used only within `monitor.locked`.
    private let monitor = Monitor()
    private let clock = SystemClock()
    private var messages: [Message] = []
    private var isOpen = true

    fileprivate var count: Int { monitor.locked { messages.count } }

    fileprivate func post(_ message: Message) -> Bool {
        let (isTaken, isFirst) = monitor.locked {
            if isOpen { messages.append(message) }
            return (isOpen, messages.count == 1)
        }
        if isFirst { monitor.wakeOne() }
        return isTaken
    }

    fileprivate func close() {
        monitor.locked { isOpen = false }
        monitor.wakeOne()
    }

    /// Replaces `taken` with the messages that have come. Without any, it waits up to the given time.
    /// - Returns: whether further messages can come.
    func takeMessages(into taken: inout [Message], waitNanoseconds: UInt64) -> Bool {
        taken.removeAll(keepingCapacity: true)
        return monitor.locked {
            if messages.isEmpty, isOpen, waitNanoseconds > 0 {
                let deadline = clock.monotonicNanoseconds().addingSaturated(waitNanoseconds)
                _ = monitor.wait(untilMonotonic: deadline)
            }
            swap(&messages, &taken)
            return isOpen
        }
    }
}

/// A thread that may wait for the disk. Releasing this object closes its mailbox. That does not wait for the
/// thread, because Swift's threads must not block.
final class MailboxThread<Message: Sendable>: Sendable {
    private let mailbox: Mailbox<Message>

    /// - Parameter body: must return once the mailbox is closed, and must not retain this object.
    init(name: String, _ body: @escaping @Sendable (Mailbox<Message>) -> Void) throws(DurableLogError) {
        let mailbox = Mailbox<Message>()
        self.mailbox = mailbox
        try DurableLogError.translating { try JoinableThread(name: name) { body(mailbox) }.detach() }
    }

    deinit { mailbox.close() }

    var messageCount: Int { mailbox.count }

    /// - Returns: false if the mailbox is closed.
    func post(_ message: Message) -> Bool { mailbox.post(message) }

    /// Refuses further messages. The thread still gets the earlier ones.
    func closeMailbox() { mailbox.close() }
}

/// A thread that runs jobs in their order.
typealias JobThread = MailboxThread<@Sendable () -> Void>

extension JobThread {
    convenience init(name: String) throws(DurableLogError) {
        try self.init(name: name) { mailbox in
            var (jobs, isOpen): ([@Sendable () -> Void], Bool) = ([], true)
            while isOpen {
                isOpen = mailbox.takeMessages(into: &jobs, waitNanoseconds: .max)
                for job in jobs { job() }
            }
        }
    }

    func perform<Value: Sendable>(_ work: @escaping @Sendable () throws -> Value)
        async throws(DurableLogError) -> Value
    {
        try await withReply { reply in
            let job = { @Sendable in
                reply.complete { () throws(DurableLogError) in try DurableLogError.translating(work) }
            }
            if !post(job) { reply.fail(.closed) }
        }
    }
}

/// The way back to a task that waits for a thread. It must be used exactly once.
struct Reply<Value: Sendable>: Sendable {
    fileprivate let continuation: CheckedContinuation<Result<Value, DurableLogError>, Never>

    func succeed(_ value: Value) { continuation.resume(returning: .success(value)) }

    func fail(_ error: DurableLogError) { continuation.resume(returning: .failure(error)) }

    func complete(with work: () throws(DurableLogError) -> Value) {
        do { succeed(try work()) } catch { fail(error) }
    }
}

/// Suspends the task until the reply that `send` passes on is used.
func withReply<Value: Sendable>(_ send: (Reply<Value>) -> Void) async throws(DurableLogError) -> Value {
    try await withCheckedContinuation { send(Reply(continuation: $0)) }.get()
}
