internal import ClusterMetadata
internal import ClusterRules
internal import KafkaProtocol

extension QuorumRequest {
    /// When the sender's cluster was founded; nil from Kafka, earlier releases and empty nodes.
    var origin: ClusterOrigin? { ClusterOrigin(number: ClusterOriginField.read(taggedFields)) }

    /// The last elections in the sender's log; empty from Kafka and empty nodes.
    var elections: ElectionHistory { ElectionHistory(numbers: ElectionsField.numbers(in: taggedFields)) }

    private var taggedFields: [UnknownTaggedField] {
        switch self {
        case .vote(let body): body.unknownTaggedFields
        case .beginQuorumEpoch(let body): body.unknownTaggedFields
        case .endQuorumEpoch(let body): body.unknownTaggedFields
        case .fetch(let body): body.unknownTaggedFields
        case .fetchSnapshot(let body): body.unknownTaggedFields
        }
    }

    func naming(_ origin: ClusterOrigin?, _ elections: ElectionHistory) -> QuorumRequest {
        var fields = origin.map { [ClusterOriginField.make($0.number)] } ?? []
        if let numbers = elections.numbers { fields.append(ElectionsField.make(numbers: numbers)) }
        switch self {
        case .vote(var body):
            body.unknownTaggedFields += fields
            return .vote(body)
        case .beginQuorumEpoch(var body):
            body.unknownTaggedFields += fields
            return .beginQuorumEpoch(body)
        case .endQuorumEpoch(var body):
            body.unknownTaggedFields += fields
            return .endQuorumEpoch(body)
        case .fetch(var body):
            body.unknownTaggedFields += fields
            return .fetch(body)
        case .fetchSnapshot(var body):
            body.unknownTaggedFields += fields
            return .fetchSnapshot(body)
        }
    }
}
