internal import Base
internal import Glibc

/// A lock for short sections that many threads enter all the time. It spins briefly before it sleeps, and
/// goes to whichever thread is running. Swift's `Mutex` is handed to a sleeping waiter instead, so all other
/// threads then wait until the kernel has scheduled that one.
public final class ContendedLock: @unchecked Sendable {
    // @unchecked: the pointer never changes, and the mutex is made for several threads.
    private let mutex = UnsafeMutablePointer<pthread_mutex_t>.allocate(capacity: 1)

    public init() {
        var attributes = pthread_mutexattr_t()
        pthread_mutexattr_init(&attributes)
        defer { pthread_mutexattr_destroy(&attributes) }
        pthread_mutexattr_settype(&attributes, Int32(PTHREAD_MUTEX_ADAPTIVE_NP))
        mutex.initialize(to: pthread_mutex_t())
        let status = pthread_mutex_init(mutex, &attributes)
        invariant(status == 0, "pthread_mutex_init: \(Errno(rawValue: status))")
    }

    deinit {
        pthread_mutex_destroy(mutex)
        mutex.deallocate()
    }

    /// Waits until no other thread holds the lock. The same thread must call `release`.
    public func acquire() { pthread_mutex_lock(mutex) }

    /// Lets the next thread have the lock.
    public func release() { pthread_mutex_unlock(mutex) }

    /// Calls `body` while no other thread holds the lock.
    @inlinable
    public func withLock<Result>(_ body: () -> Result) -> Result {
        acquire()
        defer { release() }
        return body()
    }
}
