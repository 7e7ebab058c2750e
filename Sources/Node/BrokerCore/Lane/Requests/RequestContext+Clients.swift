internal import Base
package import KafkaProtocol
internal import SystemIO
internal import Transport

/// What is counted for the sender of a request, see `LaneClients`. Only for the connection's lane.
extension RequestContext {
    /// Counts the connection under the name that it has now.
    func nameClient(_ state: ConnectionState) {
        state.name(isNode: isFromNode, in: core.metrics)
        clientNumber = state.clientNumber
    }

    /// Records of a share group are about to be sent.
    package func noteFetched(byteCount: Int, of topic: String) {
        core.metrics.clients.noteFetched(byteCount: byteCount, of: topic, clientNumber)
    }

    /// Takes the size of a response from what `ResponseEncoder` has made.
    @inline(__always)
    package func noteSent(_ bytes: RawSpan, _ splices: [Splice]) {
        sentByteCount = splices.reduce(MessageWriter.lengthPrefixByteCount &+ bytes.byteCount) {
            $0 &+ $1.byteCount
        }
    }

    /// Counts the errors in the response.
    package func countErrors(_ codes: [ErrorCode]) {
        core.metrics.noteErrors(ticket.kind, codes)
        guard isForwarded else { return core.metrics.clients.noteErrors(codes, clientNumber) }
        // The node that has the client's connection passes this response on without reading it.
        guard caller.nodeID == nil, codes.contains(where: { $0 != .none }) else { return }
        core.metrics.clients.noteErrors(codes, of: ClientName(caller, software: nil))
    }

    /// Reads nothing more from the connection for a while, because the client exceeds a quota.
    /// - Parameter isCounted: false if this request has been counted as throttled.
    package func throttle(_ pause: QuotaPause, isCounted: Bool = true) {
        guard pause.milliseconds > 0 else { return }
        if isCounted { core.metrics.noteThrottle(pause) }
        // The connection of another node carries the requests of all its clients.
        if isForwarded { return }
        connection.pauseReading(milliseconds: pause.milliseconds)
        core.metrics.clients.notePause(pause, clientNumber, now: core.lane.now)
    }

    /// Moves the connection of another broker to the lane of its partitions, see
    /// `ResponseTicket.moveConnection`.
    func moveConnection(to lane: Lane, redelivering frame: BufferSlice) -> Bool {
        if let state = connection.context as? ConnectionState {
            // All other numbers mean something only on this lane.
            state.name(isNode: true, in: core.metrics)
            clientNumber = state.clientNumber
        }
        return ticket.moveConnection(to: lane, redelivering: frame)
    }
}
