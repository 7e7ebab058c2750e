import Base
import SystemIO

/// What `dmq server` tells the manager of its service, such as systemd, and which signals it obeys.
struct Supervision {
    private let manager = ServiceManager()
    private let logger: Logger

    init(_ logger: Logger) { self.logger = logger }

    var isService: Bool { manager != nil }

    /// Reports that the start has succeeded. A node that waits for others counts too, because an operator
    /// starts them one after the other.
    func noteStarted(_ status: String) { tell { try $0.noteReady(status: status) } }

    func noteStopping() { tell { try $0.noteStopping() } }

    private func tell(_ send: (ServiceManager) throws -> Void) {
        do {
            if let manager { try send(manager) }
        } catch {
            logger.log(.warn, "service manager not notified", [LogField("reason", "\(error)")])
        }
    }

    /// Waits for a signal that stops the node. A service has no terminal that could hang up: SIGHUP asks it
    /// to reload, and the manager would not start it again.
    /// - Returns: its name; nil if there was none.
    func waitForStop(_ signals: StopSignalReader, nanoseconds: UInt64) -> String? {
        guard let signal = signals.wait(nanoseconds: nanoseconds, isLast: false) else { return nil }
        guard isService, signal == "SIGHUP" else {
            StopSignals.restoreDefaults()
            return signal
        }
        logger.log(
            .info, "signal ignored",
            [
                LogField("signal", signal),
                LogField("hint", "certificates are reloaded by themselves; other settings need a restart"),
            ])
        return nil
    }
}
