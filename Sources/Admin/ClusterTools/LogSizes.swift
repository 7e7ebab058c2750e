import DMQClient
import RecordFormat

/// The sizes of a cluster's logs. Each broker is asked once, when the first of its logs is needed.
final class LogSizes {
    private let admin: Admin
    private var byBroker: [Int32: [TopicPartition: Int64]] = [:]

    init(_ client: Client) { admin = Admin(client) }

    func byteCount(of partition: TopicPartition, at broker: Int32?) async throws -> Int64 {
        if let broker, byBroker[broker] == nil {
            let replicas = try await admin.describeLogDirectories(broker: broker).found.flatMap(\.replicas)
            byBroker[broker] = Dictionary(
                replicas.map { ($0.partition, $0.byteCount) }, uniquingKeysWith: max)
        }
        guard let broker, let byteCount = byBroker[broker]?[partition] else {
            throw CommandFailure("the size of \(partition) is not available; run the command again")
        }
        return byteCount
    }
}
