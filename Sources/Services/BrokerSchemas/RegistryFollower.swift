internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat
internal import Schemas

/// Brings the node's state of the registry up to date on demand, so that an idle node does
/// nothing. On the first lane.
///
/// A round waits for the metadata that the controller has, and then reads `_schemas` from the leader that
/// they name, up to its high watermark. So it finds all that was confirmed before it began. Callers that
/// arrive during a round share the next one.
final class RegistryFollower {
    /// The argument is nil, or says why the state may be outdated.
    typealias Completion = (_ problem: String?) -> Void

    private struct Position: Sendable {
        let term: SchemaLogTerm
        var offset = Offset.zero
        /// Whether the records go to `SharedRegistry.loading`.
        var isLoading = true
    }

    private unowned let broker: BrokerLane
    private let shared: SharedRegistry
    private var position: Position?
    /// Both are bounded by the calls of the `RegistryHost` and by the lanes.
    private var waiting: [Completion] = []
    private var served: [Completion] = []
    private var reportedSkipCount = 0

    private static let answerMilliseconds: Int64 = 3_000

    init(_ broker: BrokerLane, _ shared: SharedRegistry) {
        self.broker = broker
        self.shared = shared
    }

    private var core: LaneCore { broker.core }

    func catchUp(_ done: @escaping Completion) {
        waiting.append(done)
        beginRound()
    }

    /// The node stops.
    func end() {
        for done in exchange(&served, with: []) + exchange(&waiting, with: []) {
            done("the node is stopping")
        }
    }

    private func beginRound() {
        guard served.isEmpty, !waiting.isEmpty else { return }
        served = exchange(&waiting, with: [])
        let request = CoordinateRequest(operation: CoordinateOperation.readMetadataOffset.rawValue)
        broker.hooks.coordinate(request) { [self] response in
            // Without a controller the known leader is still worth reading.
            read(
                doubt: response.errorCode == .none ? nil : response.errorMessage ?? response.errorCode.message
            )
        }
    }

    private func endRound(_ problem: String?) {
        for done in exchange(&served, with: []) { done(problem) }
        beginRound()
    }

    private func read(doubt: String?) {
        if served.isEmpty { return }
        guard let topic = core.metadata.topics[SchemaTopic.name], let partition = topic.partitions.first
        else {
            return replay(ReadSchemasResponse(isCurrent: true), at: start(of: SchemaLogTerm()), doubt)
        }
        guard partition.leader >= 0 else { return endRound("\(SchemaTopic.partition) has no leader") }
        let start = start(of: SchemaLogTerm(topicID: topic.id, leaderEpoch: partition.leaderEpoch))
        ask(ReadSchemasRequest(topicID: topic.id, leaderEpoch: partition.leaderEpoch, offset: start.offset)) {
            [self] response in
            guard response.errorCode == .none else {
                return endRound(
                    "\(SchemaTopic.partition) fails at broker \(partition.leader): \(response.errorCode)"
                )
            }
            replay(response, at: start, doubt)
        }
    }

    /// A new leader may lack records after an unclean election, so its log is read from the start.
    private func start(of term: SchemaLogTerm) -> Position {
        if let position, position.term == term { position } else { Position(term: term) }
    }

    private func ask(_ request: ReadSchemasRequest, _ done: @escaping (ReadSchemasResponse) -> Void) {
        guard let peer = core.peer(leading: SchemaTopic.partition) else {
            return ReadSchemasHandler.read(request, on: broker, done: done)
        }
        core.peers.askWaiting(request, version: 0, of: peer, milliseconds: Self.answerMilliseconds) {
            done((try? $0.get())?.body ?? ReadSchemasResponse(errorCode: .networkException))
        }
    }

    private func replay(_ response: ReadSchemasResponse, at start: Position, _ doubt: String?) {
        let problem =
            doubt
            ?? (response.isCurrent
                ? nil : "the new leader of \(SchemaTopic.partition) waits for its followers")
        guard start.offset <= response.highWatermark else {
            position = nil
            return endRound("a mirror has truncated \(SchemaTopic.partition)")
        }
        if start.offset == response.highWatermark, !start.isLoading { return endRound(problem) }
        broker.awaitWorker(.schemaState, { [shared] in Self.replay(response, at: start, shared) }) {
            [self] result in
            switch result {
            case .failure(let error):
                position = nil
                endRound("\(SchemaTopic.partition) is damaged: \(error)")
            case .success(let (reached, firstSkipped)):
                position = reached
                if reached.offset < response.highWatermark { return read(doubt: doubt) }
                if let firstSkipped { reportSkipped(firstSkipped) }
                endRound(problem)
            }
        }
    }

    /// On a worker.
    private static func replay(_ response: ReadSchemasResponse, at start: Position, _ shared: SharedRegistry)
        -> Result<(Position, firstSkipped: String?), RecordBatchError>
    {
        func apply(_ registry: inout LoadedRegistry?) throws(RecordBatchError) -> RegistryState {
            if start.offset == .zero { registry = LoadedRegistry(term: start.term) }
            try registry?.state.replay(
                response.batches, upTo: response.batches.isEmpty ? response.highWatermark : nil)
            return registry?.state ?? RegistryState()
        }
        let state: RegistryState
        do throws(RecordBatchError) {
            state =
                if start.isLoading { try shared.loading.withLock(apply) } else {
                    try shared.loaded.withLock(apply)
                }
        } catch {
            return .failure(error)
        }
        var reached = start
        reached.offset = state.endOffset
        if state.endOffset < response.highWatermark { return .success((reached, nil)) }
        // An old state may know more than a leader whose high watermark still lags.
        if start.isLoading, response.isCurrent || shared.state.endOffset <= state.endOffset {
            let complete = shared.loading.withLock { $0.take() }
            shared.loaded.withLock { $0 = complete }
            reached.isLoading = false
        }
        shared.metrics.withLock {
            ($0.subjectCount, $0.schemaCount, $0.skippedCount) = (
                state.subjectCount, state.schemaCount, state.skippedCount
            )
        }
        return .success((reached, state.firstSkipped))
    }

    private func reportSkipped(_ first: String) {
        let count = shared.metrics.withLock { $0.skippedCount }
        guard exchange(&reportedSkipCount, with: count) != count else { return }
        core.logger.log(
            .warn, "records of the schema registry skipped",
            [LogField("count", count), LogField("first", first)])
    }
}
