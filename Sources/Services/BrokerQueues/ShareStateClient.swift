internal import Base
internal import BrokerCoordinators
internal import BrokerCore
internal import Coordinators
internal import KafkaProtocol
internal import NodeLinks
internal import Queues
internal import RecordFormat
internal import Settings
internal import Transport

/// Asks the share coordinator of a share partition, on this broker or another.
struct ShareStateClient {
    typealias Reply = (ShareStateResponse) -> Void

    let broker: BrokerLane
    let key: SharePartitionKey

    private static let topic = InternalTopic.shareGroupState.name
    private static let backoff = Backoff(first: 5, longest: 200)

    private var core: LaneCore { broker.core }
    private var timeoutMilliseconds: Int64 { Int64(core.settings[BrokerSettings.shareWriteMilliseconds]) }
    private var partition: TopicPartition? {
        core.coordinatorPartition(of: key.coordinatorKey, topic: Self.topic)
    }

    /// Retries for `share.coordinator.write.timeout.ms` while the coordinator is away.
    /// - Parameter done: called once, later, on this lane.
    func ask(_ operation: ShareStateOperation, done: @escaping Reply) {
        let deadline = core.lane.moment(afterMilliseconds: timeoutMilliseconds)
        ask(operation, until: deadline, failureCount: 0, done)
    }

    /// Reads all pages of the state.
    func read(_ epoch: LeaderEpoch, done: @escaping Reply) {
        var whole: ShareStateResponse?
        func readPage(from offset: Int64) {
            ask(.read(epoch, page: Offset(offset))) { page in
                guard page.code == .none else { return done(page) }
                // If the state is replaced between two pages, the first page's epoch fences the reader.
                if whole == nil { whole = page } else { whole?.state.merge(page.state) }
                guard page.state.records.runCount == StoredState.pageLimit,
                    let end = page.state.records.all.last?.offsets.upperBound, end > offset
                else { return done(whole ?? page) }
                readPage(from: end)
            }
        }
        readPage(from: 0)
    }

    /// Asks once, and only this broker.
    func askHere(_ operation: ShareStateOperation, done: @escaping Reply) {
        guard let partition else { return done(ShareStateResponse(.notCoordinator)) }
        let request = ShareStateRequest.partition(key, operation)
        broker.ask(
            partition, lost: ShareStateResponse(.notCoordinator),
            work: { owner, reply in
                owner.service(ShareCoordinatorService.self).shards.submit(
                    request, partition: partition.partition, reply: reply)
            }, done: done)
    }

    private func ask(
        _ operation: ShareStateOperation, until deadline: UInt64, failureCount: Int, _ done: @escaping Reply
    ) {
        attempt(operation) { response in
            guard response.code.isRetriable, response.code != .fencedLeaderEpoch else {
                return core.lane.soon { done(response) }
            }
            core.lane.schedule(afterMilliseconds: Self.backoff.pause(after: failureCount)) {
                if core.lane.now >= deadline { return done(ShareStateResponse(.coordinatorNotAvailable)) }
                ask(operation, until: deadline, failureCount: failureCount + 1, done)
            }
        }
    }

    private func attempt(_ operation: ShareStateOperation, _ done: @escaping Reply) {
        guard let partition else {
            switch operation {
            case .delete, .summarize: return done(ShareStateResponse())
            case .initialize, .read, .write:
                broker.service(QueueService.self).createTopic(InternalTopics.new(Self.topic, core))
                return done(ShareStateResponse(.coordinatorNotAvailable))
            }
        }
        guard let peer = core.peer(leading: partition) else { return askHere(operation, done: done) }
        send(operation, to: peer, done)
    }

    // MARK: Other brokers

    private func send(_ operation: ShareStateOperation, to peer: PeerBroker, _ done: @escaping Reply) {
        let (group, topic, index) = (key.group, key.partition.topic, key.partition.index)
        switch operation {
        case .initialize(let epoch, let offset):
            let part = InitializeShareGroupStateRequest.PartitionData(
                partition: index, stateEpoch: epoch, startOffset: offset)
            let request = InitializeShareGroupStateRequest(
                groupID: group, topics: [.init(topicID: topic, partitions: [part])])
            send(request, to: peer, done) { $0.errorCodes.first.map(ShareStateResponse.init) }
        case .read(let epoch, let page):
            var part = ReadShareGroupStateRequest.PartitionData(partition: index, leaderEpoch: epoch)
            if let page { part.unknownTaggedFields = [StatePageField.make(page)] }
            let request = ReadShareGroupStateRequest(
                groupID: group, topics: [.init(topicID: topic, partitions: [part])])
            send(request, to: peer, done) { body in
                guard let result = body.results.first?.partitions.first else { return nil }
                var response = ShareStateResponse(result.errorCode)
                response.stateEpoch = result.stateEpoch
                response.state = StoredState(
                    result.startOffset, result.stateBatches, result.unknownTaggedFields)
                return response
            }
        case .write(let stateEpoch, let leaderEpoch, let state):
            var part = WriteShareGroupStateRequest.PartitionData(
                partition: index, stateEpoch: stateEpoch, leaderEpoch: leaderEpoch,
                startOffset: Offset(state.startOffset), stateBatches: state.batches())
            part.unknownTaggedFields = state.fields
            let request = WriteShareGroupStateRequest(
                groupID: group, topics: [.init(topicID: topic, partitions: [part])])
            send(request, to: peer, done) { $0.errorCodes.first.map(ShareStateResponse.init) }
        case .delete:
            let request = DeleteShareGroupStateRequest(
                groupID: group, topics: [.init(topicID: topic, partitions: [.init(partition: index)])])
            send(request, to: peer, done) { $0.errorCodes.first.map(ShareStateResponse.init) }
        case .summarize:
            let request = ReadShareGroupStateSummaryRequest(
                groupID: group, topics: [.init(topicID: topic, partitions: [.init(partition: index)])])
            send(request, to: peer, done) { body in
                guard let result = body.results.first?.partitions.first else { return nil }
                var response = ShareStateResponse(result.errorCode)
                (response.stateEpoch, response.leaderEpoch) = (result.stateEpoch, result.leaderEpoch)
                response.state = StoredState(startOffset: result.startOffset.rawValue)
                return response
            }
        }
    }

    private func send<Request: RequestMessage>(
        _ request: Request, to peer: PeerBroker, _ done: @escaping Reply,
        convert: @escaping (Request.Response) -> ShareStateResponse?
    ) {
        // Longer than the coordinator waits for its replicas: a request without an answer closes the
        // connection.
        let milliseconds = timeoutMilliseconds + timeoutMilliseconds / 4
        core.peers.ask(request, of: peer.id, at: peer.address, .shareState, milliseconds: milliseconds) {
            result in
            done((try? result.get()).flatMap { convert($0.body) } ?? ShareStateResponse(.networkException))
        }
    }
}
