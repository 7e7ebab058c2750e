internal import Base
internal import KafkaProtocol
internal import RecordFormat
internal import Replication
internal import Security
internal import SystemIO

/// Produce: record batches into partitions.
enum ProduceHandler {
    static let served = [
        // Versions before 3 carry message formats that are not stored. They are named all the same, because
        // librdkafka takes the compression codecs for missing where version 0 is; and refused in the answer.
        ServedAPI(.produce, 0...13, .topic(.write)) { (context, frame, parsed) throws(ProtocolError) in
            try handle(context, frame, parsed)
        }
    ]

    private static func handle(
        _ context: RequestContext, _ frame: BufferSlice, _ parsed: RequestFrame
    ) throws(ProtocolError) {
        let (broker, core) = (context.broker, context.core)
        let operation = broker.service(ProduceService.self).operations.popLast() ?? ProduceOperation(broker)
        let bytes = frame.bytes
        try parsed.decode(
            into: &operation.request, from: bytes,
            maximumElementCount: core.configuration.requestElementCount, names: broker.memory.names)
        core.name(&operation.request.topics, version: context.version)
        operation.countRequest(bytes, context.clientNumber)
        context.span?.noteProduced(operation.request, frame)
        guard let acks = RequiredAcks(rawValue: operation.request.acks), context.version >= 3 else {
            let code: ErrorCode = context.version < 3 ? .unsupportedVersion : .invalidRequiredAcks
            return refuseAll(operation.request, context, code)
        }
        if broker.isAuthorizing, hasForbiddenTransaction(operation.request, context, frame) {
            return refuseAll(operation.request, context, .transactionalIDAuthorizationFailed)
        }
        operation.start(context, frame, acks: acks)
    }

    /// Whether records belong to a transaction that the caller may not write in.
    private static func hasForbiddenTransaction(
        _ request: FlatProduceRequest, _ context: RequestContext, _ frame: BufferSlice
    ) -> Bool {
        let isTransactional = request.batches.contains { batch in
            guard let range = batch.records else { return false }
            return RecordBatchHeader.isTransactional(frame.bytes.extracting(range))
        }
        guard isTransactional else { return false }
        return request.transactionalID.map { !context.allows(.write, .transactionalID, $0) } ?? true
    }

    private static func refuseAll(
        _ request: FlatProduceRequest, _ context: RequestContext, _ code: ErrorCode
    ) {
        context.logRefusal("produce refused") {
            [LogField("error", code), LogField("acks", request.acks)]
        }
        if request.acks == RequiredAcks.none.rawValue {
            context.countErrors(request.batches.map { _ in code })
            return context.connection.close(because: "a produce request without answer failed: \(code)")
        }
        context.respond(
            ProduceResponse(
                responses: request.topics.map { topic in
                    ProduceResponse.TopicProduceResponse(
                        name: topic.name, topicID: topic.topicID,
                        partitionResponses: request.batches[topic.partitions].map {
                            ProduceResponse.PartitionProduceResponse(
                                index: $0.partition, errorCode: code, baseOffset: Offset(-1))
                        })
                }))
    }
}
