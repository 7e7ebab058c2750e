/// How `Serde.avro` uses the schema registry.
public struct AvroConfiguration: Sendable {
    /// How the subject of a record's schema is named.
    public enum SubjectNaming: Sendable {
        /// `orders-value` or `orders-key`, as Confluent's `TopicNameStrategy`.
        case topic
        /// `shop.Order`, as `RecordNameStrategy`.
        case record
        /// `orders-shop.Order`, as `TopicRecordNameStrategy`.
        case topicAndRecord
        case fixed(String)
    }

    /// The registered schemas that define types which the schema uses.
    public var references: [SchemaRegistry.Reference] = []
    public var subjectNaming = SubjectNaming.topic
    /// If false, the schema is only looked up, and must be in the subject already.
    public var registersSchema = true
    /// The registry normalizes the schema before it registers it or looks it up.
    public var normalizes = false
    /// Records get the schema's GUID in a header, instead of its ID before the payload. Readers accept both.
    public var usesHeader = false

    public init() {}
}
