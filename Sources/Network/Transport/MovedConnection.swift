internal import Base
public import SystemIO

/// The part of an accepted connection that goes with it to another lane.
struct MovedConnection: @unchecked Sendable {
    // @unchecked: the old lane gives up these objects before it submits the value to the new lane.
    let socket: Socket
    let security: ConnectionSecurity?
    let session: TLSSession?
    /// Holds the connection's limit for frames.
    let decoder: FrameDecoder
    let context: AnyObject?
    let peerKind: PeerKind
}

extension ResponseTicket {
    /// Moves the connection to another lane, whose `FrameHandler` receives this request again, with a new
    /// ticket. The peer notices nothing. Call it only from within `FrameHandler.frameArrived`.
    ///
    /// A new `Connection` takes over the socket, the TLS session and `Connection.context`. The old one counts
    /// as closed, but neither lane's handler is told that a connection has closed or opened.
    ///
    /// - Parameter frame: the request of this ticket.
    /// - Returns: true if the ticket must not be completed any more. False if the connection stays, because
    ///   it has other requests or responses under way, or is paused or shutting down.
    public func moveConnection(to target: Lane, redelivering frame: BufferSlice) -> Bool {
        invariant(lane.isCurrent, "a connection is moved on another thread than its lane's")
        guard target !== lane, let source = connection.owner as? ListenerSide,
            let side = source.sibling(on: target), let moved = connection.detach()
        else { return false }
        lane.connectionLoadChanged(by: -1)
        target.connectionLoadChanged(by: 1)
        if !target.submit({ side.resume(moved, with: frame) }) {
            side.forget(moved.socket.socketAddress.host, isInTotal: !moved.socket.isPaired)
        }
        return true
    }
}
