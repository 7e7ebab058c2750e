/// How the subject of a key or value is named.
public enum SubjectStrategy: Sendable, Hashable {
    /// `orders-value`: a topic has one type of records.
    case topicName
    /// `shop.Order`: a type has one subject for all topics.
    case recordName
    /// `orders-shop.Order`: a topic has several types of its own.
    case topicRecordName

    /// Nil if the strategy needs a record's name, and the schema has none.
    public func subject(of part: RecordPart, topic: String, record: String?) -> String? {
        switch self {
        case .topicName: "\(topic)-\(part.rawValue)"
        case .recordName: record
        case .topicRecordName: record.map { "\(topic)-\($0)" }
        }
    }
}
