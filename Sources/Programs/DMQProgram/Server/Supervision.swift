import Base
import SystemIO

/// What `dmq server` tells the manager of its service, such as systemd.
struct Supervision {
    private let manager = ServiceManager()
    private let logger: Logger

    init(_ logger: Logger) {
        self.logger = logger
        // A service has no terminal that could hang up. Scripts send the signal for a reload, and the manager
        // would not start the node again.
        if isService { StopSignals.ignoreHangUp() }
    }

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
}
