internal import KafkaProtocol

/// The memory of one lane for produce and fetch requests. Each request leaves its objects to the next, so
/// that none allocates in the steady state (docs/decisions/0023-requests-reuse-their-memory.md).
///
/// An operation gives back its objects when every lane has answered it. Requests begin in the lane's loop
/// only, so no caller is still using an object when it is taken again.
final class RequestMemory {
    /// For each kind of object: enough for about a thousand small requests in flight.
    private static let byteCount = 256 << 10

    let names = KnownNames()
    /// The fetch request that is being handled. Its operation copies what it needs.
    var fetchRequest = FlatFetchRequest()
    /// The partitions that this request has named so far, if it may name one twice.
    var fetchedKeys: Set<FetchSessionKey> = []

    var contexts = Spares<RequestContext>(byteCount: RequestMemory.byteCount)
    var produceOperations = Spares<ProduceOperation>(byteCount: RequestMemory.byteCount)
    var fetchOperations = Spares<FetchOperation>(byteCount: RequestMemory.byteCount)
    var fetchItems = Spares<FetchItem>(byteCount: RequestMemory.byteCount)
    /// By the index of the lane that owns their partitions.
    var produceGroups: ContiguousArray<Spares<ProduceLaneBatch>>
    var fetchGroups: ContiguousArray<Spares<FetchLaneBatch>>

    init(laneCount: Int) {
        let share = 2 * Self.byteCount / laneCount
        produceGroups = ContiguousArray(repeating: Spares(byteCount: share), count: laneCount)
        fetchGroups = ContiguousArray(repeating: Spares(byteCount: share), count: laneCount)
    }

    /// Empties `fetchedKeys`. It keeps its memory unless that is large.
    func forgetFetchedKeys() { fetchedKeys.removeAll(keepingCapacity: fetchedKeys.count <= 1024) }

    /// Frees all objects, and keeps none from now on: they hold their lanes.
    func close() {
        contexts = Spares(byteCount: 0)
        produceOperations = Spares(byteCount: 0)
        fetchOperations = Spares(byteCount: 0)
        for lane in produceGroups.indices {
            produceGroups[lane] = Spares(byteCount: 0)
            fetchGroups[lane] = Spares(byteCount: 0)
        }
    }
}
