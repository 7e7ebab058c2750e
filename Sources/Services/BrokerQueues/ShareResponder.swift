internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import Queues
internal import RecordFormat
internal import SystemIO
internal import Transport

/// Turns the outcomes of a `ShareExchange` into its response.
struct ShareResponder {
    typealias Outcomes = [PartitionID: ShareExchange.Outcome]

    let context: RequestContext
    let group: String

    private var lockMilliseconds: Int32 {
        Int32(clamping: QueueSettings.lockDuration(group: group, context.core))
    }

    func respondToAcknowledge(_ outcomes: Outcomes) {
        var hints = LeaderHints(context, since: 0)
        var response = ShareAcknowledgeResponse(acquisitionLockTimeoutMilliseconds: lockMilliseconds)
        for (id, outcome) in outcomes.sorted(by: { $0.key < $1.key }) {
            let refusal = outcome.acknowledgeRefusal
            let (leader, epoch) = leader(of: id, after: refusal, &hints)
            let part = ShareAcknowledgeResponse.PartitionData(
                partitionIndex: id.index, errorCode: refusal?.code ?? .none, errorMessage: refusal?.message,
                currentLeader: .init(leaderID: leader, leaderEpoch: epoch))
            if response.responses.last?.topicID != id.topic {
                response.responses.append(.init(topicID: id.topic))
            }
            response.responses[response.responses.count - 1].partitions.append(part)
        }
        response.nodeEndpoints = hints.endpoints.map {
            .init(nodeID: $0.id, host: $0.host, port: Int32($0.port), rack: $0.rack)
        }
        context.respond(response)
    }

    func respondToFetch(_ outcomes: Outcomes) {
        var hints = LeaderHints(context, since: 0)
        var response = ShareFetchResponse(acquisitionLockTimeoutMilliseconds: lockMilliseconds)
        var regions: [[DeliveredBytes]] = []
        for (id, outcome) in outcomes.sorted(by: { $0.key < $1.key }) {
            let (fetch, acknowledge) = (outcome.fetchRefusal, outcome.acknowledgeRefusal)
            let (leader, epoch) = leader(of: id, after: fetch ?? acknowledge, &hints)
            var part = ShareFetchResponse.PartitionData(
                partitionIndex: id.index, errorCode: fetch?.code ?? .none, errorMessage: fetch?.message,
                acknowledgeErrorCode: acknowledge?.code ?? .none,
                acknowledgeErrorMessage: acknowledge?.message,
                currentLeader: .init(leaderID: leader, leaderEpoch: epoch))
            if !outcome.regions.isEmpty {
                (part.errorCode, part.errorMessage) = (.none, nil)
                let byteCount = outcome.regions.reduce(0) { $0 + $1.byteCount }
                part.records = .external(position: regions.count, byteCount: byteCount)
                let topic = context.core.metadata.topics[id.topic]?.name ?? ""
                context.noteFetched(byteCount: byteCount, of: topic)
                regions.append(outcome.regions)
            }
            part.acquiredRecords = outcome.records.map {
                ShareFetchResponse.AcquiredRecords(
                    firstOffset: Offset($0.offsets.lowerBound), lastOffset: Offset($0.offsets.upperBound - 1),
                    deliveryCount: $0.value)
            }
            if response.responses.last?.topicID != id.topic {
                response.responses.append(.init(topicID: id.topic))
            }
            response.responses[response.responses.count - 1].partitions.append(part)
        }
        response.nodeEndpoints = hints.endpoints.map {
            .init(nodeID: $0.id, host: $0.host, port: Int32($0.port), rack: $0.rack)
        }
        if regions.isEmpty { context.respond(response) } else { send(response, regions) }
    }

    private func leader(of id: PartitionID, after refusal: QueueRefusal?, _ hints: inout LeaderHints) -> (
        Int32, LeaderEpoch
    ) {
        guard let refusal, let name = context.core.metadata.topics[id.topic]?.name else { return (-1, .none) }
        let partition = TopicPartition(topic: name, partition: id.index)
        if let image = hints.leader(of: partition, after: refusal.code) {
            return (image.leader, image.leaderEpoch)
        }
        context.logRefusal("share request refused") {
            [LogField("group", group), LogField("partition", partition), LogField("reason", refusal.message)]
        }
        return (-1, .none)
    }

    /// Unlike in a Fetch response, the records of one partition may lie in several parts of files.
    private func send(_ body: ShareFetchResponse, _ regions: [[DeliveredBytes]]) {
        var body = body
        if context.broker.quotas.isActive {
            let byteCount = regions.joined().reduce(0) { $0 + $1.byteCount }
            let pause = context.broker.quotas.pause(
                context.caller, lockedByteCount: byteCount, now: context.core.lane.now)
            body.throttleTimeMilliseconds = Int32(clamping: pause.milliseconds)
            context.throttle(pause)
        }
        context.countErrors(body.errorCodes)
        context.broker.encoder.encode(body, for: context) { bytes, splices in
            context.noteSent(bytes, splices)
            let own = IOBuffer(byteCount: bytes.byteCount)
            own.copy(bytes, to: 0)
            var payload = OutboundPayload()
            var position = 0
            for splice in splices {
                let next = splice.position - MessageWriter.lengthPrefixByteCount
                payload.append(BufferSlice(own, position..<next))
                for part in regions[splice.token] {
                    switch part {
                    case .file(let region): payload.append(region)
                    case .excerpt(let slice): payload.append(slice)
                    }
                }
                position = next
            }
            payload.append(BufferSlice(own, position..<own.byteCount))
            context.ticket.complete(payload)
            context.noteResponse()
        }
    }
}
