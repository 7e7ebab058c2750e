internal import SystemIO
internal import Transport

/// Why no connection to a node could be opened.
public enum ConnectFailure: Hashable, Sendable {
    /// All addresses of the node refused the connection (ECONNREFUSED), so no process listens there.
    case refused
    /// The node closed the connection before it had answered, as a process does that is ending or that limits
    /// its connections.
    case closed
    /// Anything else, which says nothing about the process: no route, no answer in time, an unknown host
    /// name, or different reasons for different addresses.
    case other

    init(_ reason: CloseReason) {
        switch reason {
        case .failed(.connectionRefused): self = .refused
        case .peerFinished, .failed(.connectionReset), .failed(.brokenPipe): self = .closed
        default: self = .other
        }
    }

    init(_ error: IOError) { self = error.errno == .connectionRefused ? .refused : .other }
}
