internal import KafkaProtocol

/// The memory of one lane for requests. Each request leaves its objects to the next, so
/// that no request allocates in the steady state (docs/decisions/0023-request-cost.md).
///
/// An operation gives back its objects when every lane has answered it. Requests begin in the lane's loop
/// only, so no caller is still using an object when it is taken again.
final class RequestMemory {
    /// For each kind of object: enough for about a thousand small requests in flight.
    static let byteCount = 256 << 10

    let names = KnownNames()

    var contexts = Spares<RequestContext>(byteCount: RequestMemory.byteCount)

    /// Spares for each lane that may own the partitions of a request.
    static func spares<Batch>(forLanesOf broker: BrokerLane) -> ContiguousArray<Spares<Batch>> {
        let count = broker.placement.laneCount
        return ContiguousArray(repeating: Spares(byteCount: 2 * byteCount / count), count: count)
    }

    /// Frees all objects, and keeps none from now on: they hold their lanes.
    func close() { contexts = Spares(byteCount: 0) }
}
