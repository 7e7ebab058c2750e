internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat
internal import Schemas

/// What has become of a change.
enum WriteResult: Sendable {
    /// The change is committed, was not needed, or is refused.
    case decided(RegistryResponse)
    case notWritten(String)
    /// The records may be in the log.
    case uncertain(String)

    init(_ response: SchemaRegistryResponse) {
        let problem = response.errorMessage ?? response.errorCode.message
        switch response.errorCode {
        case .none: self = .decided(RegistryResponse(status: Int(response.status), body: response.body))
        case .requestTimedOut: self = .uncertain(problem)
        default: self = .notWritten(problem)
        }
    }

    var response: SchemaRegistryResponse {
        switch self {
        case .decided(let response): SchemaRegistryResponse(response)
        case .uncertain(let problem):
            SchemaRegistryResponse(errorCode: .requestTimedOut, errorMessage: problem)
        case .notWritten(let problem):
            SchemaRegistryResponse(errorCode: .notLeaderOrFollower, errorMessage: problem)
        }
    }
}

/// Makes the changes of the registry, one at a time, while this broker leads `_schemas`. On the first lane.
///
///     catch up → decide on a worker → reserve the ID in the metadata → append → wait for the commit
///
/// The append succeeds only if the log still ends where the decision's state did, in the same leader epoch.
/// So each decision has seen all records before its own, even if a former leader still tries to write.
final class RegistryWriter {
    private struct Write {
        let call: RegistryCall
        /// The caller has given up by then.
        let deadline: UInt64
        let done: (WriteResult) -> Void
    }

    /// The value of `SchemaTopic.highestIDKey`, and the key's version: 0 if it does not exist.
    private struct Reservation {
        let id: Int32
        let version: Int64
    }

    private unowned let broker: BrokerLane
    private let shared: SharedRegistry
    private let follower: RegistryFollower
    /// The first one is under way. Bounded by the requests in flight.
    private var queue = Backlog<Write>()
    /// After an append that has certainly failed, the key's version stands for the ID before it.
    private var unused: Reservation?

    init(_ broker: BrokerLane, _ shared: SharedRegistry, _ follower: RegistryFollower) {
        self.broker = broker
        self.shared = shared
        self.follower = follower
    }

    private var core: LaneCore { broker.core }

    /// The node that has received the call has checked its permissions.
    func write(_ call: RegistryCall, _ done: @escaping (WriteResult) -> Void) {
        queue.append(
            Write(
                call: call, deadline: core.lane.moment(afterMilliseconds: RegistryHost.callMilliseconds),
                done: done))
        if queue.count == 1 { beginNext() }
    }

    func end() {
        queue.removeFirst()?.done(.uncertain("its writer is stopping"))
        while let write = queue.removeFirst() { write.done(.notWritten("its writer is stopping")) }
    }

    private func finish(_ result: WriteResult) {
        let finished = queue.removeFirst()
        beginNext()
        finished?.done(result)
    }

    private func beginNext() {
        while let write = queue.first, write.deadline <= core.lane.now {
            queue.removeFirst()?.done(.notWritten("too many changes are waiting"))
        }
        if queue.isEmpty { return }
        follower.catchUp { [self] problem in
            if let problem {
                finish(.notWritten(problem))
            } else if let write = queue.first {
                decide(write.call)
            }
        }
    }

    private var reservation: Reservation {
        let key = core.metadata.coordination.keys[SchemaTopic.highestIDKey]
        if let unused, unused.version == key?.version { return unused }
        return Reservation(id: key.flatMap { Int32($0.value) } ?? 0, version: key?.version ?? 0)
    }

    private func decide(_ call: RegistryCall) {
        guard let topic = core.metadata.topics[SchemaTopic.name],
            topic.partitions.first?.leader == core.nodeID
        else {
            return finish(.notWritten("broker \(core.nodeID) does not lead \(SchemaTopic.partition)"))
        }
        let reserved = reservation
        var site = RegistrySite(core)
        site.ids = IDSource(
            writer: "\(core.clusterID)/\(topic.id)", reservedID: reserved.id,
            wasMirrored: core.metadata.mirrors.topics[topic.id] != nil)
        broker.awaitWorker(.schemaChecks) { [shared, site] () -> (RegistryOutcome, ExpectedLogEnd) in
            let loaded = shared.loaded.withLock { $0 } ?? LoadedRegistry(term: SchemaLogTerm())
            let end = ExpectedLogEnd(
                topicID: loaded.term.topicID, leaderEpoch: loaded.term.leaderEpoch,
                offset: loaded.state.endOffset)
            return (loaded.state.decide(call, .unlimited, site), end)
        } _: { [self] outcome, end in
            if queue.isEmpty { return }
            switch outcome {
            case .response(let response): finish(.decided(response))
            case .refusal(let error): finish(.decided(error.response))
            case .change(let change): reserve(for: change, after: reserved, end)
            case .needsWriter: invariantFailed("the writer's decision needs a writer")
            }
        }
    }

    private func reserve(for change: RegistryChange, after reserved: Reservation, _ end: ExpectedLogEnd) {
        guard change.highestID > reserved.id else { return append(change, at: end, nil) }
        let request = CoordinateRequest(
            operation: CoordinateOperation.putKey.rawValue, name: SchemaTopic.highestIDKey,
            value: "\(change.highestID)", expectedVersion: reserved.version)
        broker.hooks.coordinate(request) { [self] response in
            guard response.errorCode == .none else {
                return finish(
                    .notWritten("no ID was reserved: \(response.errorMessage ?? response.errorCode.message)"))
            }
            append(change, at: end, Reservation(id: reserved.id, version: response.lastVersion))
        }
    }

    /// - Parameter ifUnused: the value for `unused` if nothing is appended.
    private func append(_ change: RegistryChange, at end: ExpectedLogEnd, _ ifUnused: Reservation?) {
        if queue.isEmpty { return }
        var builder = RecordBatchBuilder()
        let now = Timestamp(core.lane.timeSource.wallClockMilliseconds())
        for (number, record) in change.records.enumerated() {
            builder.append(
                Record(offset: Offset(Int64(number)), timestamp: now, key: record.key, value: record.value))
        }
        let batch = builder.finishUncompressed()
        LeaderClient(broker: broker).append(batch, to: SchemaTopic.partition, at: end) {
            [self] code, offset in
            if code == .none { return finish(.decided(change.response)) }
            let problem = "the append to \(SchemaTopic.partition) has failed with \(code)"
            if offset >= .zero { return finish(.uncertain(problem)) }
            unused = ifUnused ?? unused
            if code.isRetriable { return finish(.notWritten(problem)) }
            let error = RegistryError(
                code == .messageTooLarge ? .tooLarge : .storeFailed, "The change is not stored: \(problem).")
            finish(.decided(error.response))
        }
    }
}
