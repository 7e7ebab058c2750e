internal import Base
internal import CLinux
internal import CShims
internal import Glibc

/// An event of epoll for one descriptor.
struct PollEvent {
    /// The number under which the descriptor is watched.
    let number: UInt64
    /// A combination of the bits below.
    let conditions: UInt32

    static let readable = EPOLLIN.rawValue
    static let writable = EPOLLOUT.rawValue
    static let ending = EPOLLRDHUP.rawValue
    static let failed = EPOLLERR.rawValue
    static let broken = EPOLLERR.rawValue | EPOLLHUP.rawValue
}

/// Which events epoll reports for a descriptor.
enum WatchMode {
    /// Each change, in both directions, once. A connection needs no system call to change its interest.
    case edges
    /// Readability, for as long as it lasts.
    case level
    case paused

    fileprivate var interest: UInt32 {
        switch self {
        case .edges: PollEvent.readable | PollEvent.writable | PollEvent.ending | EPOLLET.rawValue
        case .level: PollEvent.readable
        case .paused: 0
        }
    }
}

/// An epoll instance, and the events of its last wait.
final class EpollPoller {
    private let epoll: OwnedDescriptor
    private let events: UnsafeMutableBufferPointer<epoll_event>
    /// False once epoll_pwait2 has been refused: before Linux 5.11, or by a seccomp filter.
    private var hasPreciseWait = true

    /// Events taken at once.
    private static let eventCount = 256
    /// Shorter waits are not rounded up to milliseconds, which would double the shortest delay of a sync.
    private static let coarseNanoseconds: UInt64 = 1_000_000_000

    /// - Throws: when the process has no descriptors left.
    init() throws(IOError) {
        epoll = OwnedDescriptor(
            taking: try SystemCall.run(.epoll, "epoll_create1") { epoll_create1(O_CLOEXEC) })
        events = .allocate(capacity: Self.eventCount)
    }

    deinit { events.deallocate() }

    /// Watches a descriptor, which must stay open until `forget`.
    func watch(_ descriptor: Int32, _ mode: WatchMode, _ number: UInt64) throws(IOError) {
        try control(EPOLL_CTL_ADD, descriptor, mode, number)
    }

    /// Changes the mode of a watched descriptor.
    func change(_ descriptor: Int32, to mode: WatchMode, _ number: UInt64) {
        // Fails only for want of memory, and then the next call tries again.
        _ = try? control(EPOLL_CTL_MOD, descriptor, mode, number)
    }

    /// Ends the watch. The events of the last wait may still have the descriptor's number.
    func forget(_ descriptor: Int32) {
        // Closing would do it, but others may hold the socket still.
        _ = try? control(EPOLL_CTL_DEL, descriptor, .paused, 0)
    }

    private func control(
        _ operation: Int32, _ descriptor: Int32, _ mode: WatchMode, _ number: UInt64
    ) throws(IOError) {
        var event = epoll_event(events: mode.interest, data: epoll_data(u64: number))
        let target = epoll.rawValue
        _ = try SystemCall.run(.epoll, "epoll_ctl") { epoll_ctl(target, operation, descriptor, &event) }
    }

    /// Waits for events up to `nanoseconds` (nil: without limit; 0: not at all).
    /// - Parameter observer: told of the time in the kernel.
    /// - Returns: the number of events, which are valid until the next call.
    func wait(nanoseconds: UInt64?, _ observer: (any WaitObserver)?) -> Int {
        observer?.waitBegins()
        let answer = waitPrecisely(nanoseconds) ?? waitCoarsely(nanoseconds)
        observer?.waitEnded()
        invariant(answer >= 0 || answer == -Int(EINTR), "epoll_wait: \(Errno(rawValue: Int32(-answer)))")
        return max(answer, 0)
    }

    /// - Returns: nil, without a wait, if `waitCoarsely` is precise enough or the only way.
    private func waitPrecisely(_ nanoseconds: UInt64?) -> Int? {
        guard let nanoseconds, nanoseconds > 0, nanoseconds < Self.coarseNanoseconds, hasPreciseWait
        else { return nil }
        let (number, room) = (epoll.rawValue, events)
        let answer = SystemCall.answerOnce(.epoll) {
            Int(dmq_epoll_wait_briefly(number, room.baseAddress, Int32(room.count), Int32(nanoseconds)))
        }
        hasPreciseWait = answer >= 0 || answer == -Int(EINTR)
        return hasPreciseWait ? answer : nil
    }

    private func waitCoarsely(_ nanoseconds: UInt64?) -> Int {
        // Rounded up: waiting too short would turn the rest into a busy loop.
        let milliseconds = nanoseconds.map { Int32(clamping: $0.millisecondsRoundedUp) } ?? -1
        let (number, room) = (epoll.rawValue, events)
        return SystemCall.answerOnce(.epoll) {
            Int(epoll_wait(number, room.baseAddress, Int32(room.count), milliseconds))
        }
    }

    /// One of the events of the last wait.
    func event(_ index: Int) -> PollEvent {
        let event = events[index]
        return PollEvent(number: event.data.u64, conditions: event.events)
    }
}
