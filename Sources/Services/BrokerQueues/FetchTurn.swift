internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import Queues
internal import RecordFormat
internal import Transport

/// Shortens the wait of a fetch whose client asks the brokers one after the other, as librdkafka does. While
/// it waits here, it gets no records of other leaders.
struct FetchTurn {
    /// Grows with the group's waiting members, which share the watch. So an idle group sends a broker at most
    /// about 50 fetches a second, until each waits as long as it has asked for.
    let waitMilliseconds: Int64
    private let group: String
    private let usage: Locked<QueueService.Usage>

    private static let shortestMilliseconds: Int64 = 20

    /// Nil for other clients, and on the only broker.
    init?(group: String, _ context: RequestContext) {
        let software = (context.connection.context as? ConnectionState)?.software?.name ?? ""
        guard software.hasPrefix("confluent-kafka") || software.hasSuffix("rdkafka"),
            context.core.metadata.brokers.unfenced.count > 1
        else { return nil }
        self.group = group
        usage = context.broker.service(QueueService.self).usage
        waitMilliseconds = usage.withLock {
            $0.turnCounts[group, default: 0] += 1
            return Self.shortestMilliseconds * Int64($0.turnCounts[group] ?? 1)
        }
    }

    /// Call it once, when the fetch is answered.
    func end() {
        usage.withLock { $0.turnCounts[group] = $0.turnCounts[group].flatMap { $0 > 1 ? $0 - 1 : nil } }
    }
}
