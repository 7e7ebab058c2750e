internal import Base
internal import Coordinators
internal import KafkaProtocol
internal import RecordFormat
internal import Transport

/// The figures of the share groups whose coordinators are on this node, also of those without members.
struct QueueMetrics: Sendable {
    private struct Row: Sendable {
        let group: String
        let topic: String
        var partitions: [QueueFigures] = []

        var labels: [MetricLabel] { [("group", group), ("topic", topic)] }
    }

    /// How long other brokers may take.
    private static let timeoutMilliseconds: Int64 = 1000

    private var rows: [Row] = []

    /// Not from a lane. Topics with a partition that does not answer are left out: a low sum would mislead.
    static func read(of node: BrokerLanes) -> QueueMetrics {
        BlockingCall.wait { (done: @escaping @Sendable (QueueMetrics) -> Void) in
            let isSent = node.first.perform { first in
                first.gatherFromAll { lane in
                    lane.service(GroupService.self).shards.activeMachines.flatMap(\.shareGroupTopics)
                } done: { groups in
                    read(
                        groups.joined().flatMap { one in one.topics.map { (one.group, $0) } }, on: first, done
                    )
                }
            }
            if !isSent { done(QueueMetrics()) }
        }
    }

    private static func read(
        _ queues: [(group: String, topic: GroupTopic)], on broker: BrokerLane,
        _ done: @escaping (QueueMetrics) -> Void
    ) {
        var metrics = QueueMetrics()
        var pending: ((QueueMetrics) -> Void)? = done
        let timer = broker.core.lane.schedule(afterMilliseconds: timeoutMilliseconds) {
            pending.take()?(metrics)
        }
        gatherAnswers(to: queues) { (queue, finish: @escaping (()) -> Void) in
            let inspector = QueueInspector(broker: broker, group: queue.group)
            broker.askAllPartitions(of: queue.topic.name, inspector.position) { positions in
                let begun = positions.filter { $0.startOffset >= .zero || $0.errorCode != .none }
                let figures = begun.compactMap { QueueFigures($0.unknownTaggedFields) }
                if figures.count == begun.count {
                    metrics.rows.append(Row(group: queue.group, topic: queue.topic.name, partitions: figures))
                }
                finish(())
            }
        } done: { _ in
            broker.core.lane.cancel(timer)
            pending.take()?(metrics)
        }
    }

    func write(to writer: inout some MetricWriter) {
        func sum(_ name: StaticString, _ meaning: StaticString, _ figure: (QueueFigures) -> Int64) {
            writer.begin(MetricFamily(name, .gauge, meaning))
            for row in rows { writer.sample(row.labels, row.partitions.reduce(0) { $0 &+ Int(figure($1)) }) }
        }
        sum("dmq_share_group_waiting_records", "records that wait for a member", \.waiting)
        sum("dmq_share_group_in_flight_records", "records that members hold", \.inFlight)
        sum("dmq_share_group_delayed_records", "records that wait for a delay or a back-off", \.delayed)
        sum("dmq_share_group_blocked_records", "waiting records behind another with their key", \.blocked)
        sum(
            "dmq_share_group_archiving_records", "records whose dead letters are not written yet", \.archiving
        )
        sum("dmq_share_group_dead_records", "records that were rejected or ran out of attempts", \.dead)
        writer.begin(
            MetricFamily(
                "dmq_share_group_oldest_record_age_seconds", .gauge, "age of the oldest unfinished record"))
        for row in rows {
            writer.sample(row.labels, Double(row.partitions.map(\.oldestAgeMilliseconds).max() ?? 0) / 1000)
        }
    }
}
