internal import Base
public import RecordFormat

extension Sequence where Element == TopicPartition {
    /// By topic, then by number.
    public func inOrder() -> [TopicPartition] {
        sorted { ($0.topic, $0.partition) < ($1.topic, $1.partition) }
    }
}
