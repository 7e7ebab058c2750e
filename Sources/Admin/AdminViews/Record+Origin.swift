internal import KafkaProtocol
public import RecordFormat

extension Record {
    /// For a dead letter, the topic that it comes from, and whose schemas it has.
    public var originalTopic: String? {
        headers.last { $0.key.elementsEqual(QueueHeader.topic.utf8) }?.value.map {
            String(decoding: $0, as: UTF8.self)
        }
    }
}
