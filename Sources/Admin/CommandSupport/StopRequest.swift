import Base
internal import ClusterTools
import SystemIO

/// Catches Ctrl-C and SIGTERM, so that a command can end in order. A second signal ends it at once.
public final class StopRequest: Sendable {
    private let requested = Locked<String?>(nil)
    private let ended = Locked(false)
    private let threads = WorkerThreads(limit: 1, name: "dmq-signals")
    private let catchesSignals = CommandHost.current.ownsProcess

    /// - Parameter stop: called on another thread when the signal comes.
    public init(_ stop: @escaping @Sendable () -> Void) throws {
        guard catchesSignals else { return }
        let signals = try StopSignals.catchAll()
        let (requested, ended) = (requested, ended)
        _ = try threads.submit {
            let signal = signals.wait()
            if ended.withLock({ $0 }) { return }
            requested.withLock { $0 = signal }
            stop()
        }
    }

    /// The name of the signal that has come.
    public var signal: String? { requested.withLock { $0 } }

    package var isRequested: Bool { signal != nil }

    /// Stops waiting for signals. Must be called once.
    public func end() {
        ended.withLock { $0 = true }
        // Ends the wait, unless a signal has done so.
        if catchesSignals, !isRequested { StopSignals.raise() }
        threads.finish()
    }
}
