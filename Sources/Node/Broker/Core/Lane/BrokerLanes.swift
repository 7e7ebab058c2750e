internal import Transport

/// The lanes of a node.
final class BrokerLanes: @unchecked Sendable {
    // @unchecked: `all` and `apis` are filled before the lanes run and do not change afterwards.

    private(set) var all: [BrokerLane] = []
    /// The APIs of the broker itself and of its services.
    private(set) var apis = APITable(listed: [])
    /// Where partitions are before any has moved. Each lane keeps its own copy up to date.
    let startPlacement: PartitionPlacement
    let transfers = ReplicaTransfers()
    let transportLanes: [Lane]
    let topicNumbers = TopicNumbers()
    /// Nil without tiered storage.
    let remoteStorage: RemoteStorage?

    init(_ lanes: [Lane], remoteStorage: RemoteStorage? = nil) {
        self.remoteStorage = remoteStorage
        transportLanes = lanes
        startPlacement = PartitionPlacement(laneCount: lanes.count)
        all.reserveCapacity(lanes.count)
    }

    func add(_ lane: BrokerLane) { all.append(lane) }

    /// Creates the services on each lane, and serves their APIs. When all lanes are added.
    func host(_ types: [any LaneService.Type]) {
        for lane in all { lane.host(types) }
        let running = first.services.map { type(of: $0) }
        let switchedOff = types.filter { candidate in !running.contains { $0 == candidate } }
        apis = APITable(
            listed: APITable.core + running.flatMap { $0.apis }, unlisted: switchedOff.flatMap { $0.apis })
    }

    /// The lane of the controller and of everything else that a node has once.
    var first: BrokerLane { all[0] }

    /// Runs `body` on every lane, and returns when all have. Not from a lane.
    func performAndWait(_ body: @escaping @Sendable (BrokerLane) -> Void) {
        let done = WorkersDone(count: all.count)
        for lane in all
        where !lane.perform({
            body($0)
            done.finishOne()
        }) { done.finishOne() }
        done.wait()
    }

    /// Starts work on every lane that has not ended.
    /// - Parameter done: called once, on any thread, when all of the work has called back.
    func start(
        _ work: @escaping @Sendable (BrokerLane, @escaping @Sendable () -> Void) -> Void,
        then done: @escaping @Sendable () -> Void
    ) {
        let left = Countdown(all.count)
        let finishOne: @Sendable () -> Void = { if left.countDown() { done() } }
        for lane in all where !lane.perform({ work($0, finishOne) }) { finishOne() }
    }

    /// Starts work on every lane, and returns when all of it has called back. Not from a lane.
    func startAndWait(_ work: @escaping @Sendable (BrokerLane, @escaping @Sendable () -> Void) -> Void) {
        BlockingCall.wait { done in start(work) { done(()) } }
    }
}
