internal import Base
internal import CLinux
internal import Glibc

/// A thread of the operating system with a name. Must be joined or detached, exactly once.
struct PosixThread: ~Copyable, Sendable {
    private let identifier: pthread_t
    /// Whether the body has returned, and the thread is about to exit.
    private let isExiting: Locked<Bool>

    /// Starts a thread that runs `body` and ends.
    /// - Parameter name: shown by ps and debuggers; the kernel keeps 15 bytes.
    /// - Throws: `wouldBlock` when the process may have no more threads.
    init(name: String, _ body: @escaping @Sendable () -> Void) throws(IOError) {
        var started = pthread_t()
        let isExiting = Locked(false)
        let box = Unmanaged.passRetained(Body(name: name, run: body, isExiting))
        do {
            try SystemCall.status(.thread, name) {
                pthread_create(&started, nil, { argument in PosixThread.enter(argument) }, box.toOpaque())
            }
        } catch {
            box.release()
            throw error
        }
        identifier = started
        self.isExiting = isExiting
    }

    /// Waits until the body has returned.
    consuming func join() {
        let status = pthread_join(identifier, nil)
        invariant(status == 0, "pthread_join: \(Errno(rawValue: status))")
    }

    /// Lets the thread end by itself.
    consuming func detach() {
        // glibc's `pthread_detach` reads the thread's memory after marking it, when a thread that is exiting
        // may have freed it. So such a thread is joined, and no other begins to exit during the call.
        let identifier = identifier
        let status = isExiting.withLock { $0 ? pthread_join(identifier, nil) : pthread_detach(identifier) }
        invariant(status == 0, "pthread_detach: \(Errno(rawValue: status))")
    }

    private final class Body: Sendable {
        let name: String
        let run: @Sendable () -> Void
        let isExiting: Locked<Bool>

        init(name: String, run: @escaping @Sendable () -> Void, _ isExiting: Locked<Bool>) {
            self.isExiting = isExiting
            self.name = name
            self.run = run
        }
    }

    private static func enter(_ argument: UnsafeMutableRawPointer?) -> UnsafeMutableRawPointer? {
        guard let argument else { return nil }
        // Releasing the body may take long, or detach this thread, so that comes before it counts as exiting.
        let isExiting = run(Unmanaged<Body>.fromOpaque(argument))
        isExiting.withLock { $0 = true }
        return nil
    }

    @inline(never)
    private static func run(_ box: Unmanaged<Body>) -> Locked<Bool> {
        let body = box.takeRetainedValue()
        // Signals are for the threads that wait for them; a thread of a pool would only be interrupted.
        var all = sigset_t()
        sigfillset(&all)
        // A fault whose signal is blocked ends the process without its handler, and so without a report.
        for fault in [SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGFPE] { sigdelset(&all, fault) }
        pthread_sigmask(SIG_SETMASK, &all, nil)
        _ = pthread_setname_np(pthread_self(), String(decoding: body.name.utf8.prefix(15), as: UTF8.self))
        body.run()
        return body.isExiting
    }
}

/// A thread in a list: lists of the standard library hold only what can be copied.
public final class JoinableThread {
    private var thread: PosixThread?

    init(_ thread: consuming PosixThread) { self.thread = consume thread }

    /// Starts a thread that runs `body`. Call `join` before releasing the last reference.
    /// - Parameter name: shown by ps and debuggers; the kernel keeps 15 bytes.
    /// - Throws: `wouldBlock` when the process may have no more threads.
    public convenience init(name: String, _ body: @escaping @Sendable () -> Void) throws(IOError) {
        self.init(try PosixThread(name: name, body))
    }

    /// A number that no other thread of the process has while the calling one lives; never zero.
    public static var currentIdentity: UInt { UInt(pthread_self()) }

    /// Waits for the thread to end. Returns at once if it was already joined.
    public func join() {
        if let started = thread.take() { started.join() }
    }

    /// Lets the thread end by itself.
    public func detach() {
        if let started = thread.take() { started.detach() }
    }
}
