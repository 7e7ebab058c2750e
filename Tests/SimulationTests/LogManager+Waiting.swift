import Base
import RecordFormat

@testable import LogStorage

extension LogManager {
    /// Asks for a log as a broker does: again when a thread has looked at a folder that may be left.
    func createAndWait(_ partition: TopicPartition, topicID: TopicID?, settings: LogConfiguration) throws
        -> PartitionLog
    {
        var made: Result<PartitionLog, any Error>?
        onLogChanged = { [unowned self] changed in
            guard changed == partition, made == nil else { return }
            made = Result { try create(partition, topicID: topicID, settings: settings) }
            if case .failure(LogError.awaitsFileWork) = made { made = nil }
        }
        defer { onLogChanged = nil }
        onLogChanged?(partition)
        for _ in 0..<1000 where made == nil {
            lane.flush()
            lane.poll(waitNanoseconds: nil)
        }
        guard let made else { throw SimulationFailure(description: "\(partition) gets no log") }
        return try made.get()
    }
}
