public import Base

/// Which append queue to use.
public enum AppendQueueChoice: String, Sendable, CaseIterable {
    /// io_uring, or epoll where the kernel refuses it.
    case auto
    /// io_uring, or an error.
    case ioUring = "io_uring"
    case epoll
}

/// Makes the append queues of the lanes.
public enum AppendQueues {
    /// - Returns: a queue for one thread: the first that submits or polls.
    /// - Throws: what the kernel answered, when the choice leaves nothing else to try.
    public static func make(_ choice: AppendQueueChoice, log: Logger) throws(IOError) -> any AppendQueue {
        try make(choice, log: log, threads: nil, workerLimit: nil)
    }

    private static func makeEpollQueue(_ threads: DeviceThreads?) throws(IOError) -> EpollAppendQueue {
        guard let threads else { return try EpollAppendQueue() }
        return try EpollAppendQueue(threads, threadUse: .exceptForWrites)
    }

    /// The same for a lane of a node: with threads for jobs, which other queues share, and with a limit on
    /// the workers of the ring.
    static func make(
        _ choice: AppendQueueChoice, log: Logger, threads: DeviceThreads?, workerLimit: Int?
    ) throws(IOError) -> any AppendQueue {
        #if IOUring
        try make(choice, log: log, threads: threads) { () throws(IOError) in
            if let refusal = SubmissionRing.refusal { throw refusal }
            let queue = try RingAppendQueue()
            queue.ring.workerLimit = workerLimit
            if let threads { queue.jobs = try EpollAppendQueue(threads, threadUse: .exceptForWrites) }
            return queue
        }
        #else
        if choice == .ioUring { throw IOError(.ring, "a build without the trait IOUring", .notSupported) }
        return try makeEpollQueue(threads)
        #endif
    }

    #if IOUring
    /// The same with another way to a ring, so that a test can play a kernel that refuses it.
    static func make(
        _ choice: AppendQueueChoice, log: Logger, threads: DeviceThreads? = nil,
        ring: () throws(IOError) -> RingAppendQueue
    ) throws(IOError) -> any AppendQueue {
        if choice == .epoll {
            let queue = try makeEpollQueue(threads)
            log.log(
                .debug, "append queue chosen",
                [LogField("backend", queue.name), LogField("reason", "setting")])
            return queue
        }
        do {
            let queue = try ring()
            log.log(
                .debug, "append queue chosen",
                [LogField("backend", queue.name), LogField("mode", queue.mode)])
            return queue
        } catch {
            if choice == .ioUring { throw error }
            let queue = try makeEpollQueue(threads)
            log.log(
                .warn, "io_uring unavailable, using epoll for appends",
                [
                    LogField("backend", queue.name), LogField("error", error),
                    LogField("hint", SubmissionRing.hint(error.errno)),
                ])
            return queue
        }
    }
    #endif
}
