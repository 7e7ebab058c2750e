internal import Base
package import KafkaProtocol
internal import SystemIO
internal import Transport

/// What is counted for the sender of a request, see `LaneClients`. Only for the connection's lane.
extension RequestContext {
    /// Counts the connection under the name that it has now.
    func nameClient(_ state: ConnectionState) {
        state.name(isNode: isFromNode, in: broker.clients)
        clientNumber = state.clientNumber
    }

    /// Records are about to be sent.
    @inline(__always)
    package func noteFetched(byteCount: Int, of topic: String) {
        broker.clients.noteFetched(byteCount: byteCount, of: topic, clientNumber)
    }

    /// For a response that has not passed the lane's `ResponseEncoder`.
    /// - Parameter byteCount: with the length prefix.
    func noteSent(byteCount: Int) { broker.clients.add(byteCount, .sentBytes, clientNumber) }

    /// Counts the errors in the response.
    package func countErrors(_ codes: [ErrorCode]) {
        core.metrics.noteErrors(ticket.kind, codes)
        guard isForwarded else { return broker.clients.noteErrors(codes, clientNumber) }
        // The node that has the client's connection passes this response on without reading it.
        guard caller.nodeID == nil, codes.contains(where: { $0 != .none }) else { return }
        broker.clients.noteErrors(codes, of: ClientName(caller, software: nil))
    }

    /// Reads nothing more from the connection for a while, because the client exceeds a quota.
    /// - Parameter isCounted: false if this request has been counted as throttled.
    package func throttle(_ pause: QuotaPause, isCounted: Bool = true) {
        guard pause.milliseconds > 0 else { return }
        if isCounted { core.metrics.noteThrottle(pause) }
        // The connection of another node carries the requests of all its clients.
        if isForwarded { return }
        connection.pauseReading(milliseconds: pause.milliseconds)
        broker.clients.notePause(pause, clientNumber, now: core.lane.now)
    }

    /// Moves the connection of another broker to the lane of its partitions, see
    /// `ResponseTicket.moveConnection`.
    func moveConnection(to lane: Lane, redelivering frame: BufferSlice) -> Bool {
        if let state = connection.context as? ConnectionState {
            // All other numbers mean something only on this lane.
            state.name(isNode: true, in: broker.clients)
            clientNumber = state.clientNumber
        }
        return ticket.moveConnection(to: lane, redelivering: frame)
    }
}
