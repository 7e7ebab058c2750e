internal import Base
internal import BrokerCore

/// The metrics of the schema registry and of validation.
struct SchemaMetrics: ServiceMetrics, Sendable {
    var subjectCount = 0
    var schemaCount = 0
    var skippedCount = 0
    /// Has the topics with validation.
    var violations: NameDictionary<Int> = [:]

    func write(to writer: inout some MetricWriter) {
        writer.write(
            "dmq_schema_subjects", .gauge, "subjects when this node last read the schemas", subjectCount)
        writer.write("dmq_schema_ids", .gauge, "schema IDs when this node last read the schemas", schemaCount)
        writer.write(
            "dmq_schema_skipped_records", .gauge, "records of the schemas' topic that are not served",
            skippedCount)
        writer.begin(
            MetricFamily(
                "dmq_schema_violations_total", .counter, "records that have failed schema validation"))
        for topic in violations.keys.sorted() { writer.sample([("topic", topic)], violations[topic] ?? 0) }
    }
}
