internal import BrokerCore
internal import ClusterMetadata

/// Sessions, leases and keys on one lane: keeps the requests that wait for one of them to change.
package final class LeaseService: LaneService {
    static let apis = CoordinateHandler.served

    /// Bounded by the requests in flight.
    private var waits: [ObjectIdentifier: CoordinationWait] = [:]

    init(_ broker: BrokerLane) {
        broker.hooks.coordinate = { [unowned broker] request, done in
            nonisolated(unsafe) let done = done
            CoordinationClient(broker: broker).submit(request) { done($0) }
        }
    }

    func add(_ wait: CoordinationWait) { waits[ObjectIdentifier(wait)] = wait }

    func remove(_ wait: CoordinationWait) { waits[ObjectIdentifier(wait)] = nil }

    func metadataChanged(_ delta: MetadataDelta) {
        if delta.coordination.isEmpty { return }
        for wait in waits.values { wait.note(delta.coordination) }
    }

    func end() {
        for wait in waits.values { wait.end() }
    }
}
