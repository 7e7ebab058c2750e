package import Base
package import Security
internal import SystemIO
package import Transport

/// The lanes of a node.
package final class BrokerLanes: @unchecked Sendable {
    // @unchecked: the variables are filled before the lanes run and do not change afterwards.

    package private(set) var all: [BrokerLane] = []
    /// The APIs of the broker itself and of its services.
    package private(set) var apis = APITable(listed: [])
    let transfers = ReplicaTransfers()
    package let transportLanes: [Lane]
    package let topicNumbers = TopicNumbers()
    package let rackNumbers = RackNumbers()
    package let topicListings = TopicListings()
    package let nodeConnections = NodeConnections()
    /// What services have opened for the whole node.
    package let resources: [any Sendable]
    /// The ACLs on this node's disk at its start. They decide which users may ask why it waits.
    package let storedAccess = Locked<AccessControlList?>(nil)
    /// Includes the services that are switched off.
    package private(set) var serviceTypes: [any LaneService.Type] = []

    package init(_ lanes: [Lane], resources: [any Sendable] = []) {
        self.resources = resources
        transportLanes = lanes
        all.reserveCapacity(lanes.count)
    }

    package func add(_ lane: BrokerLane) { all.append(lane) }

    /// Creates the services on each lane, and serves their APIs. When all lanes are added.
    package func host(_ types: [any LaneService.Type], beside core: [ServedAPI]) {
        serviceTypes = types
        for lane in all { lane.host(types) }
        let running = first.services.map { type(of: $0) }
        let switchedOff = types.filter { candidate in !running.contains { $0 == candidate } }
        let others: [ServedAPI] = switchedOff.flatMap { $0.apis }
        apis = APITable(
            listed: core + running.flatMap { $0.apis } + others.filter { $0.traits.contains(.alwaysListed) },
            unlisted: others.filter { !$0.traits.contains(.alwaysListed) })
    }

    /// The lane of the controller and of everything else that a node has once.
    package var first: BrokerLane { all[0] }

    /// Runs `body` on every lane, and returns when all have. Not from a lane.
    package func performAndWait(_ body: @escaping @Sendable (BrokerLane) -> Void) {
        let done = WorkersDone(count: all.count)
        for lane in all
        where !lane.perform({
            body($0)
            done.finishOne()
        }) { done.finishOne() }
        done.wait()
    }

    /// Takes a value from every lane; nil if the node is stopping. Not from a lane.
    package func gatherAndWait<Value: Sendable>(_ read: @escaping @Sendable (BrokerLane) -> Value) -> [Value]?
    {
        BlockingCall.wait { done in
            if !first.perform({
                $0.gatherFromAll {
                    read($0)
                } done: {
                    done($0)
                }
            }) {
                done(nil)
            }
        }
    }

    /// Starts work on every lane that has not ended.
    /// - Parameter done: called once, on any thread, when all of the work has called back.
    package func start(
        _ work: @escaping @Sendable (BrokerLane, @escaping @Sendable () -> Void) -> Void,
        then done: @escaping @Sendable () -> Void
    ) {
        let left = Countdown(all.count)
        let finishOne: @Sendable () -> Void = { if left.countDown() { done() } }
        for lane in all where !lane.perform({ work($0, finishOne) }) { finishOne() }
    }

    /// Starts work on every lane, and returns when all of it has called back. Not from a lane.
    package func startAndWait(
        _ work: @escaping @Sendable (BrokerLane, @escaping @Sendable () -> Void) -> Void
    ) {
        BlockingCall.wait { done in start(work) { done(()) } }
    }
}
