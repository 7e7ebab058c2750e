internal import Glibc
internal import Synchronization

/// Tells other threads which numbered object its owner is writing to, for work of microseconds. Unlike a
/// lock, it costs the owner only two stores and never makes it wait.
public struct BusyMark: ~Copyable, Sendable {
    private let number = Atomic<UInt64>(0)

    /// A few microseconds. An owner that takes longer has probably lost its core, perhaps to the waiter.
    private static let spinCount = 4000
    private static let sleepMicroseconds: UInt32 = 20

    public init() {}

    /// - Parameter object: not 0.
    public func begin(_ object: UInt64) { number.store(object, ordering: .releasing) }

    /// Publishes what was written since `begin`.
    public func end() { number.store(0, ordering: .releasing) }

    /// Blocks while the owner writes to `object`. The caller must have ruled out that it begins again.
    public func wait(whileAt object: UInt64) {
        var spinsLeft = Self.spinCount
        while number.load(ordering: .acquiring) == object {
            if spinsLeft > 0 { spinsLeft -= 1 } else { usleep(Self.sleepMicroseconds) }
        }
    }
}
