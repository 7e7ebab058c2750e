internal import BrokerCore
internal import ClusterMetadata
internal import RecordFormat
internal import SchemaFormat
internal import Schemas
internal import Settings

/// What the schema registry has to say about produce requests for a topic.
enum TopicRule: Equatable {
    /// The topic is `_schemas`, and a second writer could give out an ID twice.
    case reserved
    case validated(ValidationRule, onlyCounts: Bool)

    /// Nil for most topics.
    init?(_ name: String, _ core: LaneCore) {
        if name == SchemaTopic.name {
            guard core.metadata.ownsSchemaTopic else { return nil }
            self = .reserved
            return
        }
        let own = core.metadata.configurations[.topic(name)]
        guard own[TopicSettings.keyValidation.name] != nil || own[TopicSettings.valueValidation.name] != nil,
            let settings = core.metadata.topics[name].map(core.topicSettings)
        else { return nil }
        let key = settings[TopicSettings.keyValidation] ? settings[TopicSettings.keySubject].strategy : nil
        let value =
            settings[TopicSettings.valueValidation] ? settings[TopicSettings.valueSubject].strategy : nil
        if key == nil, value == nil { return nil }
        self = .validated(
            ValidationRule(
                topic: name, key: key, value: value,
                checksPayloads: settings[TopicSettings.schemaCheck] == .payload),
            onlyCounts: settings[TopicSettings.schemaViolations] == .count)
    }
}

extension SubjectStrategyChoice {
    fileprivate var strategy: SubjectStrategy {
        switch self {
        case .topicName: .topicName
        case .recordName: .recordName
        case .topicRecordName: .topicRecordName
        }
    }
}
