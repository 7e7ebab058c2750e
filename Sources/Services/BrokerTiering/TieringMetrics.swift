internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import ObjectStore
internal import RaftController
internal import RecordFormat
internal import RemoteLog
internal import Replication
internal import Transport

/// What one lane contributes to the metrics of tiered storage.
private struct RemoteFigures: Sendable {
    /// Of the partitions that it leads, each with the number of its topic.
    var logs: [(topic: Int, report: RemoteLogReport)] = []
    /// From the first lane.
    var node: (report: RemoteStorageReport, statistics: ObjectStoreStatistics)?

    init(_ lane: BrokerLane) {
        guard let storage = lane.siblings.remoteStorage else { return }
        for leader in lane.core.replicas.leaders {
            if let report = RemoteLogReport(leader.log, lane.core) {
                logs.append((leader.topicNumber, report))
            }
        }
        if lane.index == 0 { node = (storage.report(now: lane.core.monotonicTime), storage.store.statistics) }
    }
}

/// The families have samples only on a broker with tiered storage.
struct TieringMetrics: ServiceMetrics {
    private let lanes: [RemoteFigures]
    /// By `TopicNumbers`.
    private let names: [String?]

    /// Nil while the node stops.
    init?(of node: BrokerLanes) {
        guard let found = node.remoteStorage == nil ? [] : node.gatherAndWait({ RemoteFigures($0) }) else {
            return nil
        }
        lanes = found
        names = node.topicNumbers.names
    }

    func write(to writer: inout some MetricWriter) {
        var topics: [Int: [RemoteLogReport]] = [:]
        for (topic, report) in lanes.flatMap(\.logs)
        where names.indices.contains(topic) && names[topic] != nil {
            topics[topic, default: []].append(report)
        }
        func byTopic(_ name: StaticString, _ meaning: StaticString, _ add: (Int64, RemoteLogReport) -> Int64)
        {
            writer.begin(MetricFamily(name, .gauge, meaning))
            for (topic, reports) in topics {
                writer.sample([("topic", names[topic] ?? "")], Int(reports.reduce(0, add)))
            }
        }
        byTopic("dmq_remote_log_bytes", "bytes in the bucket of the partitions that this broker leads") {
            $0 + $1.byteCount
        }
        byTopic("dmq_remote_log_segments", "segments in the bucket of the partitions that this broker leads")
        { $0 + $1.segmentCount }
        byTopic("dmq_remote_upload_lag_bytes", "bytes of closed segments that wait for their upload") {
            $0 + $1.lagByteCount
        }
        byTopic(
            "dmq_remote_upload_lag_seconds", "how long the oldest closed segment has waited for its upload"
        ) {
            max($0, $1.lagMilliseconds / 1000)
        }

        let node = lanes.compactMap(\.node).first
        func byOperation(
            _ name: StaticString, _ meaning: StaticString, _ counts: [ObjectStoreStatistics.Operation: Int64]?
        ) {
            writer.begin(MetricFamily(name, .counter, meaning))
            guard let counts else { return }
            for operation in ObjectStoreStatistics.Operation.allCases {
                writer.sample([("operation", operation.rawValue)], Int(counts[operation] ?? 0))
            }
        }
        byOperation(
            "dmq_remote_requests_total", "requests to the object store, with retries",
            node?.statistics.requests)
        byOperation(
            "dmq_remote_errors_total", "requests to the object store that failed", node?.statistics.errors)

        func plain(
            _ name: StaticString, _ kind: MetricFamily.Kind, _ meaning: StaticString,
            _ value: (RemoteStorageReport) -> Int64
        ) {
            writer.begin(MetricFamily(name, kind, meaning))
            if let node { writer.sample([], Int(value(node.report))) }
        }
        plain("dmq_remote_sent_bytes_total", .counter, "bytes sent to the object store", \.sentByteCount)
        plain(
            "dmq_remote_received_bytes_total", .counter, "bytes received from the object store",
            \.receivedByteCount)
        plain("dmq_remote_cache_bytes", .gauge, "downloaded bytes in the cache", \.cacheByteCount)
        plain(
            "dmq_remote_failure_seconds", .gauge, "how long an operation of tiered storage has been failing"
        ) {
            ($0.failureMilliseconds + 999) / 1000
        }
    }
}
