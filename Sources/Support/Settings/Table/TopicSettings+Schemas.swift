/// How validation names the subject of a key or value. The values are classes of Confluent's serializers.
public enum SubjectStrategyChoice: String, SettingChoice {
    case topicName = "io.confluent.kafka.serializers.subject.TopicNameStrategy"
    case recordName = "io.confluent.kafka.serializers.subject.RecordNameStrategy"
    case topicRecordName = "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy"

    /// The package may be left out, as in Redpanda.
    public init?(settingText: String) {
        let name = trimmed(settingText)
        self.init(rawValue: name.contains(".") ? name : "io.confluent.kafka.serializers.subject." + name)
    }
}

/// What validation checks (`dmq.schema.validation.checks`).
public enum SchemaCheckChoice: String, SettingChoice { case id, payload }

/// What happens to a record that fails validation (`dmq.schema.validation.action`).
public enum SchemaViolationChoice: String, SettingChoice { case refuse, count }

/// The writer of `_schemas` (`dmq.schema.registry.writer`).
public enum SchemaWriterChoice: String, SettingChoice { case external, broker }

extension TopicSettings {
    public static let keyValidation = TopicSetting<Bool>(
        "confluent.key.schema.validation", default: false,
        meaning: "whether each key must have the ID of a schema of its subject")
    public static let valueValidation = TopicSetting<Bool>(
        "confluent.value.schema.validation", default: false,
        meaning: "whether each value must have the ID of a schema of its subject")
    public static let keySubject = TopicSetting<SubjectStrategyChoice>(
        "confluent.key.subject.name.strategy", default: .topicName,
        meaning: "how validation names the subject of a key: `TopicNameStrategy`, `RecordNameStrategy` or"
            + " `TopicRecordNameStrategy`")
    public static let valueSubject = TopicSetting<SubjectStrategyChoice>(
        "confluent.value.subject.name.strategy", default: .topicName,
        meaning: "how validation names the subject of a value, with the same choices as for keys")
    public static let schemaCheck = TopicSetting<SchemaCheckChoice>(
        "dmq.schema.validation.checks", default: .id,
        meaning: "whether schema validation checks only the `id`, or also that the `payload` fits the schema")
    public static let schemaViolations = TopicSetting<SchemaViolationChoice>(
        "dmq.schema.validation.action", default: .refuse,
        meaning: "whether to `refuse` records that fail schema validation, or to accept and `count` them")
    public static let schemaWriter = TopicSetting<SchemaWriterChoice>(
        "dmq.schema.registry.writer", default: .external,
        meaning: "only for the topic `_schemas`: whether the `broker` writes it, or an `external` registry")
}
