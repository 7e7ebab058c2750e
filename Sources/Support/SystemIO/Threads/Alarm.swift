internal import Base
internal import CLinux
internal import Glibc

/// A timer in the kernel (timerfd) for which one thread waits. Other threads can postpone it without waking
/// that thread.
public final class Alarm: Sendable {
    private let owned: OwnedDescriptor
    private let isEnded = Locked(false)

    /// An alarm that is not set.
    public init() throws(IOError) {
        owned = OwnedDescriptor(
            taking: try SystemCall.run(.eventDescriptor, "timerfd") {
                timerfd_create(CLOCK_MONOTONIC, O_CLOEXEC)
            })
    }

    /// Replaces the time at which the alarm rings. Does nothing after `end`.
    public func set(after delay: Duration) {
        isEnded.withLock { if !$0 { arm(delay) } }
    }

    /// Blocks until the alarm rings.
    /// - Returns: false after `end`.
    public func wait() -> Bool {
        if isEnded.withLock({ $0 }) { return false }
        var count: UInt64 = 0
        let answer = SystemCall.answer(.read) { read(owned.rawValue, &count, MemoryLayout<UInt64>.size) }
        invariant(answer > 0, "reading a timerfd: \(Errno(rawValue: Int32(-answer)))")
        return !isEnded.withLock { $0 }
    }

    /// Ends the present wait and all later ones.
    public func end() {
        isEnded.withLock {
            $0 = true
            arm(.zero)
        }
    }

    private func arm(_ delay: Duration) {
        // Zero would disarm the timer.
        let nanoseconds = max(Int(delay.wholeNanoseconds), 1)
        var setting = itimerspec()
        setting.it_value = timespec(tv_sec: nanoseconds / 1_000_000_000, tv_nsec: nanoseconds % 1_000_000_000)
        let error = SystemCall.once { timerfd_settime(owned.rawValue, 0, &setting, nil) }
        invariant(error == nil, "timerfd_settime refused \(delay)")
    }
}
