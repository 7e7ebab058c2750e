internal import Base
package import ClusterMetadata
package import KafkaProtocol
internal import LogStorage
package import RaftController
internal import RecordFormat
internal import Security

/// Has the controller make and remove the notes of `LossReport`. A repetition changes nothing.
package struct RegisterLosses: BrokerCommand {
    private let body: RegisterLossesRequest

    /// Not forwarded: a broker looks for the active controller itself.
    package static let served = [
        ServedAPI(0...0, .cluster(.clusterAction), [.duringStart, .alwaysListed]) {
            (request: RegisterLossesRequest, context) in
            context.submit(RegisterLosses(request)) { answer in
                guard case .failure(let refusal) = answer.result else {
                    return context.respond(RegisterLossesResponse())
                }
                context.respond(
                    RegisterLossesResponse(errorCode: refusal.code, errorMessage: refusal.message))
            }
        }
    ]

    private init(_ body: RegisterLossesRequest) { self.body = body }

    init(_ changes: [LossRegister.Change], _ core: LaneCore) {
        body = RegisterLossesRequest(
            brokerID: core.nodeID, brokerEpoch: core.brokerEpoch,
            changes: changes.map { report, isOpen in
                .init(
                    isOpen: isOpen, nodeID: report.nodeID, directoryID: report.directoryID,
                    topic: report.partition.topic, topicID: report.topicID,
                    partitionIndex: report.partition.partition, folderID: report.folderID)
            })
    }

    package func request(clusterID: String) -> RegisterLossesRequest { body }

    package func outcome(_ response: RegisterLossesResponse) throws(CommandRefusal) {
        try CommandRefusal.check(response.errorCode, response.errorMessage)
    }

    package func decide(_ image: MetadataImage, _ context: inout DecisionContext) throws(CommandRefusal)
        -> Decision<Void>
    {
        _ = try RegisteredBroker.find(body.brokerID, epoch: body.brokerEpoch, image)
        guard body.changes.count <= LossRegister.batchCount else {
            throw CommandRefusal(.invalidRequest, "there are more than \(LossRegister.batchCount) changes")
        }
        var records: [MetadataRecord] = []
        for change in body.changes {
            // Another broker may have to make a folder with this name.
            guard LogLayout.isValidTopic(change.topic), change.partitionIndex >= 0,
                !change.isOpen || change.nodeID == body.brokerID
            else { throw CommandRefusal(.invalidRequest, "a report is malformed, or of another broker") }
            let report = LossReport(
                nodeID: change.nodeID, directoryID: change.directoryID, topicID: change.topicID,
                partition: TopicPartition(topic: change.topic, partition: change.partitionIndex),
                folderID: change.folderID)
            if image.isOpen(report) != change.isOpen { records.append(report.record(isOpen: change.isOpen)) }
        }
        return Decision((), records: records)
    }
}
