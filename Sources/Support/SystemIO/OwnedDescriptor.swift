internal import Glibc

/// A file descriptor with exactly one owner, closed when the value is destroyed.
///
/// Close errors are not reported here: on Linux the descriptor is gone whatever close answers, and what was
/// written is known to be on the disk only after a sync, which reports its own errors.
struct OwnedDescriptor: ~Copyable, Sendable {
    let rawValue: Int32

    /// Takes ownership of a descriptor. The caller must not close it.
    init(taking rawValue: Int32) { self.rawValue = rawValue }

    deinit {
        _ = SystemCall.once { close(rawValue) }
    }
}
