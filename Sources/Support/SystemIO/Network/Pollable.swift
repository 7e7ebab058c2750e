internal import Base
internal import Glibc

/// Owns a descriptor that a thread outside the lanes can wait for.
public protocol Pollable: AnyObject, Sendable {
    var descriptor: Int32 { get }
}

extension Socket: Pollable {}
extension EventDescriptor: Pollable {}

extension [any Pollable] {
    /// Waits until one of them can be read or has ended (poll(2)). A signal may end the wait early.
    /// - Parameter nanoseconds: the longest wait; nil: without limit.
    /// - Returns: for each, whether a read would return at once.
    public func waitUntilReadable(nanoseconds: UInt64?) -> [Bool] {
        // Rounded up: waiting too short would turn the rest into a busy loop.
        let milliseconds = nanoseconds.map { Int32(clamping: $0 / 1_000_000 + 1) } ?? -1
        var entries = map { pollfd(fd: $0.descriptor, events: Int16(POLLIN), revents: 0) }
        let entryCount = nfds_t(entries.count)
        withExtendedLifetime(self) {
            _ = SystemCall.once { poll(&entries, entryCount, milliseconds) }
        }
        return entries.map { $0.revents != 0 }
    }
}
