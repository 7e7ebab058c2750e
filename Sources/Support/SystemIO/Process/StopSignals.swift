internal import Base
internal import Glibc
internal import Synchronization

/// The signals by which a person or a supervisor asks a program to end: SIGTERM, SIGINT and SIGHUP.
///
/// They are caught rather than blocked: which thread runs the program's beginning, and which others there are
/// by then, is the language runtime's affair, and a thread that does not block them would end the process.
public enum StopSignals {
    /// The end of a pipe to which the handler writes the signal's number.
    private static let writer = Atomic<Int32>(-1)
    /// SIGHUP stays ignored where it was: so `nohup` says that the program is to outlive its terminal.
    private static var numbers: [Int32] { [SIGTERM, SIGINT] + (isIgnored(SIGHUP) ? [] : [SIGHUP]) }

    private static func isIgnored(_ number: Int32) -> Bool {
        var action = sigaction()
        guard sigaction(number, nil, &action) == 0 else { return false }
        return unsafeBitCast(action.__sigaction_handler.sa_handler, to: Int.self)
            == unsafeBitCast(SIG_IGN, to: Int.self)
    }

    /// Has SIGHUP ignored for good, as `nohup` does.
    public static func ignoreHangUp() { _ = signal(SIGHUP, SIG_IGN) }

    /// Sends SIGTERM to the process itself, which then ends in order.
    public static func raise() { kill(getpid(), SIGTERM) }

    /// Keeps them from ending the process at once, until `wait` has returned.
    /// - Returns: what `wait` takes.
    public static func catchAll() throws(IOError) -> StopSignalReader {
        let ends = try openPipe(for: .signal)
        writer.store(ends.writer, ordering: .releasing)
        setHandler { number in
            // Async-signal-safe: a load and a write.
            let before = errno
            var byte = UInt8(truncatingIfNeeded: number)
            _ = write(StopSignals.writer.load(ordering: .acquiring), &byte, 1)
            errno = before
        }
        return StopSignalReader(descriptor: ends.reader)
    }

    /// Has the next signal end the process at once, in case that the first does not.
    static func restoreDefaults() {
        // The kernel discards the signals for which process 1 has no handler.
        if FirstProcess.isThisProcess { setHandler { _exit(128 + $0) } } else { setHandler(SIG_DFL) }
    }

    private static func setHandler(_ handler: __sighandler_t?) {
        for number in numbers {
            var action = sigaction()
            action.__sigaction_handler.sa_handler = handler
            // System calls of whatever thread the signal hits go on.
            action.sa_flags = SA_RESTART
            sigemptyset(&action.sa_mask)
            let status = sigaction(number, &action, nil)
            invariant(status == 0, "sigaction refuses signal \(number)")
        }
    }
}

/// Waits for a stop signal.
public struct StopSignalReader: Sendable {
    fileprivate let descriptor: Int32

    /// Waits for a signal, at most for some time.
    /// - Parameter isLast: the next signal after it ends the process at once. With false that one is caught
    ///   as well, for work that must be completed.
    /// - Returns: its name; nil when the time is over.
    public func wait(nanoseconds: UInt64, isLast: Bool = true) -> String? {
        let clock = SystemClock()
        let deadline = clock.monotonicNanoseconds().addingSaturated(nanoseconds)
        while true {
            let now = clock.monotonicNanoseconds()
            var polled = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
            let milliseconds = deadline.subtractingSaturated(now).millisecondsRoundedUp
            let count = poll(&polled, 1, Int32(clamping: milliseconds))
            if count > 0 { return wait(isLast: isLast) }
            if count == 0 && clock.monotonicNanoseconds() >= deadline { return nil }
        }
    }

    /// Waits for a signal. The next one after it ends the process at once.
    /// - Returns: its name.
    public func wait() -> String { wait(isLast: true) }

    private func wait(isLast: Bool) -> String {
        var byte: UInt8 = 0
        while read(descriptor, &byte, 1) != 1 {}
        if isLast { StopSignals.restoreDefaults() }
        return switch Int32(byte) {
        case SIGTERM: "SIGTERM"
        case SIGINT: "SIGINT"
        default: "SIGHUP"
        }
    }
}
