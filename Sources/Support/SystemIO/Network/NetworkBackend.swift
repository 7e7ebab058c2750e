public import Base

/// Names a connection, a listener or a descriptor under watch within one back end. Never used again.
public struct ChannelID: Hashable, Sendable {
    let index: UInt32
    let generation: UInt32

    var number: UInt64 { UInt64(generation) << 32 | UInt64(index) }
}

/// Told what happens to a connection, on the thread that polls. May call the back end from within.
public protocol ChannelHandler: AnyObject {
    /// The receive that was asked for brought bytes: `ownByteCount` in the buffer that came with it, filled
    /// first, and the rest in memory of the back end. Nothing is received until it is asked for again.
    func channelReceived(ownByteCount: Int, shared: BufferSlice?)

    /// Nothing more comes. No further call of this channel follows.
    /// - Parameter error: nil when the peer has finished sending.
    func channelEnded(_ error: Errno?)

    /// `awaitReadable`: there are bytes, or the end.
    func channelReadable()

    /// `awaitWritable`: the kernel takes bytes again, or the connection that was begun has come to something.
    func channelWritable()
}

/// Told of connections to a listener, on the thread that polls.
public protocol AcceptHandler: AnyObject {
    func accepted(_ socket: Socket)
    /// The kernel refuses to accept for now (`tooManyOpenFiles`, `noMemory`, ...): nothing is accepted until
    /// `resumeAccepting`.
    func acceptFailed(_ error: Errno)
}

/// Told that a descriptor under watch can be read, on the thread that polls; again and again until it has
/// been, or once for each time that it becomes so.
public protocol ReadinessHandler: AnyObject {
    func descriptorReady()
}

/// Told, on the thread that polls, when it goes to sleep in the kernel and when it is back.
///
/// Between the two calls the back end's own thread touches nothing of it: another one may call all but
/// `poll`, as long as the observer keeps the two apart. `isOwed` then says whether the kernel has to hear of
/// it.
public protocol WaitObserver: AnyObject {
    func waitBegins()
    func waitEnded()
}

/// A lane's source of network events: one kernel wait covers all connections, listeners and descriptors.
///
/// Owned by the first thread that polls. Sending bypasses the back end: `Socket.sendNow` does not block, and
/// the caller uses `awaitWritable` if the socket's buffer is full.
public protocol NetworkBackend: AnyObject {
    /// As settings and logs spell it: `io_uring` or `epoll`.
    var name: String { get }

    /// Takes a connection in. The handler is held until `remove`.
    func add(_ socket: Socket, _ handler: any ChannelHandler) throws(IOError) -> ChannelID

    /// Has what a connection receives from now on decrypted by `session`, whose handshake is done.
    func secure(_ channel: ChannelID, with session: TLSSession)

    /// Takes a listening socket in, which is accepted from at once.
    func accept(from listener: Socket, _ handler: any AcceptHandler) throws(IOError) -> ChannelID

    /// Goes on accepting after `acceptFailed`.
    func resumeAccepting(_ channel: ChannelID)

    /// Watches a descriptor that stays open until `remove`.
    /// - Parameter changesOnly: each signal of an event descriptor is told of once, whether the ones before
    ///   it were taken off or not; once without one is possible.
    func watch(
        _ descriptor: Int32, changesOnly: Bool, _ handler: any ReadinessHandler
    ) throws(IOError) -> ChannelID

    /// Forgets a channel: its handler is not called again. The socket is closed with its last reference.
    func remove(_ channel: ChannelID)

    /// Asks for the next bytes of a connection, once: into `own` as far as it reaches, then, at most
    /// `sharedLimit` bytes, into memory of the back end. One of them must have room. A back end may stop
    /// short at the end of `own`.
    func receive(_ channel: ChannelID, into own: BufferSlice?, sharedLimit: Int)

    /// Asks to be told once when there are bytes to receive, without taking them.
    /// - Parameter isMoreNeeded: those that are there were looked at and are too few. The socket must know
    ///   how many are enough (`Socket.setReadableByteCount`).
    func awaitReadable(_ channel: ChannelID, isMoreNeeded: Bool)

    /// Asks to be told once when the kernel takes bytes again. To be asked after a send that would have
    /// blocked, or after a connect was begun. A ring may tell of room that this send has used up: the caller
    /// then sends in vain, and asks again.
    func awaitWritable(_ channel: ChannelID)

    /// Delivers what has happened; when nothing has, waits for it up to `waitNanoseconds` (nil: without
    /// limit; 0: not at all). Does not wait while asked-for bytes are known to be there.
    /// - Parameter observer: told of the wait, if there is one.
    /// - Returns: whether anything has.
    @discardableResult
    func poll(waitNanoseconds: UInt64?, _ observer: (any WaitObserver)?) -> Bool

    /// Something that was asked for while the back end's own thread waits begins only with its next poll.
    var isOwed: Bool { get }
}

extension NetworkBackend {
    @discardableResult
    public func poll(waitNanoseconds: UInt64?) -> Bool { poll(waitNanoseconds: waitNanoseconds, nil) }

    /// Watches a descriptor that is told of for as long as it can be read.
    func watch(_ descriptor: Int32, _ handler: any ReadinessHandler) throws(IOError) -> ChannelID {
        try watch(descriptor, changesOnly: false, handler)
    }
}

/// Which network back end to use.
public enum NetworkChoice: String, Sendable, CaseIterable {
    /// io_uring, or epoll where the kernel refuses it or would count its waits as iowait.
    case auto
    /// io_uring, or an error.
    case ioUring = "io_uring"
    case epoll
}

/// Makes the network back ends of the lanes.
public enum NetworkBackends {
    /// - Parameter pool: where memory to receive into comes from.
    /// - Returns: a back end for one thread: the first that polls.
    /// - Throws: what the kernel answered, when the choice leaves nothing else to try.
    public static func make(
        _ choice: NetworkChoice, pool: BufferShare, log: Logger
    ) throws(IOError) -> any NetworkBackend {
        #if IOUring
        try make(choice, pool: pool, log: log) { () throws(IOError) in try RingPoller() }
        #else
        if choice == .ioUring { throw IOError(.ring, "a build without the trait IOUring", .notSupported) }
        return ReadinessNetwork(try EpollPoller(), pool: pool)
        #endif
    }

    #if IOUring
    /// The same with another way to a ring, so that a test can play an older kernel or one that refuses it.
    static func make(
        _ choice: NetworkChoice, pool: BufferShare, log: Logger,
        canIdle: (RingPoller) -> Bool = { $0.canIdle }, ring: () throws(IOError) -> RingPoller
    ) throws(IOError) -> any NetworkBackend {
        func epoll(because reason: String) throws(IOError) -> any NetworkBackend {
            log.log(
                .debug, "network back end chosen", [LogField("backend", "epoll"), LogField("reason", reason)])
            return ReadinessNetwork(try EpollPoller(), pool: pool)
        }
        if choice == .epoll { return try epoll(because: "setting") }
        let poller: RingPoller
        do {
            poller = try ring()
        } catch {
            if choice == .ioUring { throw error }
            let poller = try EpollPoller()
            log.log(
                .warn, "io_uring unavailable, using epoll for the network",
                [
                    LogField("backend", poller.name), LogField("error", error),
                    LogField("hint", SubmissionRing.hint(error.errno)),
                ])
            return ReadinessNetwork(poller, pool: pool)
        }
        if choice == .auto, !canIdle(poller) {
            return try epoll(because: "this kernel counts waits in io_uring as iowait")
        }
        log.log(
            .debug, "network back end chosen",
            [LogField("backend", poller.name), LogField("mode", poller.mode)])
        return ReadinessNetwork(poller, pool: pool)
    }
    #endif
}

/// Shared buffers that receive many frames at a time. Each buffer is filled from start to end, and is reused
/// from its start once no slice references it.
struct SharedReceiveMemory {
    private let pool: BufferShare
    private var current: IOBuffer?
    private var filled = 0
    /// The size of a buffer, and what must be left of it for a receive to begin.
    static let bufferByteCount = 512 << 10
    static let leastByteCount = 64 << 10
    /// The buffer size when the share is exhausted. It fits a heartbeat request or a frame's length prefix.
    /// Each connection can exceed the share by this much, which is 15 MiB for 15,000 connections.
    static let scarceByteCount = 1 << 10

    init(pool: BufferShare) { self.pool = pool }

    /// A buffer and where its room begins.
    mutating func room() -> (buffer: IOBuffer, position: Int) {
        if filled > 0 && isKnownUniquelyReferenced(&current) { filled = 0 }
        if let current, current.byteCount - filled >= Self.leastByteCount, !pool.isOverdrawn {
            return (current, filled)
        }
        current = nil
        let fresh =
            pool.acquire(byteCount: Self.bufferByteCount) ?? pool.takeAlways(byteCount: Self.scarceByteCount)
        current = fresh
        filled = 0
        return (fresh, 0)
    }

    /// Notes that `byteCount` bytes were received into the room.
    mutating func advance(by byteCount: Int) { filled += byteCount }
}
