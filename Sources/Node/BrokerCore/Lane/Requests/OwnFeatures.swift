internal import KafkaProtocol
internal import RaftController

/// The APIs of features that are off while Kafka runs a node of the cluster.
enum OwnFeatures {
    /// The feature to which an API belongs, for messages; nil for APIs that work beside Kafka.
    static func name(of api: APIKey) -> String? {
        switch api {
        case .balance: "the balancer"
        case .schemaRegistry: "the schema registry"
        case .commitRemoteLog: "tiered storage"
        case .manageMirror, .updateMirror: "mirrors"
        case .shareGroupHeartbeat, .shareFetch, .shareAcknowledge, .alterShareGroupOffsets: "share groups"
        default: nil
        }
    }

    static func refuse(
        _ request: some RequestMessage, of feature: String, kafkaNode: Int32, _ context: RequestContext
    ) {
        let refusal = CommandRefusal(feature: feature, kafkaNode: kafkaNode)
        context.note("request refused", refusal)
        DeniedRequest.answer(request, refusal.code, refusal.message, context)
    }
}
