internal import Replication
internal import SystemIO
internal import Transport

/// The way between a follower's `ReplicaStream` and the lane with its connection, the *carrier*.
final class StreamRoute: @unchecked Sendable {
    // @unchecked: only the carrier uses the variables, and only the owner's lane calls `stream`.

    let stream: ReplicaStream
    let owner: StreamLinks
    let carrier: StreamLinks
    /// Whether the stream's traffic decides which connection it takes.
    let isMeasured: Bool
    /// Nil once the stream has left it.
    var connection: StreamConnection?
    var streamID: Int32 = 0

    init(_ stream: ReplicaStream, of owner: StreamLinks, on carrier: StreamLinks, isMeasured: Bool) {
        self.stream = stream
        self.owner = owner
        self.carrier = carrier
        self.isMeasured = isMeasured
    }

    /// Hands the entries of a message from the carrier to the stream. Its window bounds what waits for that.
    func deliver(_ entries: BufferSlice) {
        if owner === carrier { return owner.receive(entries, on: self) }
        // A copy, because each message for a stalled lane could hold one of the carrier's large buffers.
        let copy = IOBuffer(byteCount: entries.byteCount)
        copy.copy(entries, to: 0)
        onOwner { [self] in owner.receive(BufferSlice(copy), on: self) }
    }

    @inline(__always)
    func onCarrier(mayVisit: Bool = false, _ work: @escaping @Sendable () -> Void) {
        carrier.core.lane.perform(from: owner.core.lane, mayVisit: mayVisit, work)
    }

    /// No visit, because a follower may have to wait for its disk when it appends.
    @inline(__always)
    func onOwner(_ work: @escaping @Sendable () -> Void) {
        owner.core.lane.perform(from: carrier.core.lane, work)
    }
}
