internal import Base
internal import LogStorage
internal import Replication
internal import Settings
internal import SystemIO
internal import Transport

/// All that a node measures, as it is at one moment.
///
/// Lanes count for themselves. They are asked one after the other, between requests, and their numbers are
/// added up here.
public struct NodeMetrics: Sendable {
    let status: NodeStatus
    let replication: ReplicationStatus
    let lags: ConsumerLags
    let queues: QueueMetrics
    let integrity: IntegrityStatus
    let lanes: [LaneSample]
    /// By `TopicNumbers`.
    let topics: [String?]
    /// By `OTLPSignal`; empty without a collector.
    let exports: [OTLPExporter.Counts]
    let tls: NodeTLS
    let nodeID: Int32
    /// In seconds since the Unix epoch.
    let startTime: Double

    /// Asks the lanes, and other brokers for the lags of consumers. Not from a lane.
    /// - Returns: nil if the node is stopping.
    public init?(of node: BrokerNode) { self.init(of: node.lanes) }

    init?(of node: BrokerLanes) {
        guard let status = node.status(),
            let replication = node.replicationStatus(isSorted: false),
            let lags = BlockingCall.wait({ (done: @escaping @Sendable (ConsumerLags?) -> Void) in
                let isSent = node.first.perform { first in
                    first.service(ConsumerLagReader.self).read { done($0) }
                }
                if !isSent { done(nil) }
            }),
            let lanes = BlockingCall.wait({ (done: @escaping @Sendable ([LaneSample]?) -> Void) in
                let isSent = node.first.perform { first in
                    first.gatherFromAll {
                        LaneSample($0)
                    } done: {
                        done($0)
                    }
                }
                if !isSent { done(nil) }
            })
        else { return nil }
        self.status = status
        self.replication = replication
        self.lags = lags
        queues = QueueMetrics.read(of: node)
        integrity = node.first.service(IntegrityService.self).status
        self.lanes = lanes
        topics = node.topicNumbers.names
        exports = node.first.serviceIfRunning(TelemetryService.self)?.node.exporter.counts ?? []
        tls = node.first.core.configuration.security.tls
        nodeID = node.first.core.nodeID
        startTime = Double(node.first.core.metrics.startTime) / 1000
    }

    /// Writes all families.
    public func write(to writer: inout some MetricWriter) {
        writeNode(&writer)
        writeLanes(&writer)
        writeRequests(&writer)
        writeTopics(&writer)
        writeLogs(&writer)
        integrity.write(intervalMilliseconds: lanes.first?.scrubIntervalMilliseconds ?? 0, to: &writer)
        RemoteFigures.write(lanes.map(\.remote), topics: topics, to: &writer)
        writeReplication(&writer)
        writeGroups(&writer)
        queues.write(to: &writer)
        writeController(&writer)
        writeMirrors(&writer)
        writeBalancer(&writer)
        writeCertificates(&writer)
        writeExports(&writer)
    }

    private func writeCertificates(_ writer: inout some MetricWriter) {
        writer.begin(
            MetricFamily(
                "dmq_tls_certificate_expiry_time_seconds", .gauge,
                "Unix time at which the first certificate in use expires, by listener and store"))
        // Both directions of a listener have the same stores.
        var written: [String] = []
        for source in tls.sources where !written.contains(source.listener) {
            written.append(source.listener)
            let context = source.keys.current
            for (store, seconds) in [
                ("keystore", context.keystoreExpirySeconds), ("truststore", context.truststoreExpirySeconds),
            ] {
                if let seconds { writer.sample([("listener", source.listener), ("store", store)], seconds) }
            }
        }
    }

    private func writeExports(_ writer: inout some MetricWriter) {
        writer.begin(
            MetricFamily(
                "dmq_otlp_items_total", .counter,
                "spans, sets of the node's metrics and pushes of clients, exported or dropped"))
        for (signal, counts) in zip(OTLPSignal.allCases, exports) {
            writer.sample([("signal", "\(signal)"), ("outcome", "exported")], counts.exported)
            writer.sample([("signal", "\(signal)"), ("outcome", "dropped")], counts.dropped)
        }
    }
}

/// What one lane has counted.
struct LaneSample: Sendable {
    let index: Int
    let counts: LaneMetrics.Counts
    let sendTimes: HistogramTable
    let syncTimes: [(path: String, times: HistogramTable)]
    let journals: [(path: String, statistics: JournalStatistics)]
    let inSyncChanges: InSyncChanges
    let remote: RemoteFigures
    let lostRecordCount: Int
    let mirrors: [MirrorSample]
    let groupCount: Int
    let memberCount: Int
    let cpuSeconds: Double
    let scrubIntervalMilliseconds: Int64

    init(_ lane: BrokerLane) {
        index = lane.index
        counts = lane.core.metrics.counts.separated()
        sendTimes = lane.core.lane.sendTimes.separated()
        syncTimes = lane.logLane.syncTimes
        journals = lane.logLane.journalStatistics
        inSyncChanges = lane.core.replicas.inSyncChanges
        remote = RemoteFigures(lane)
        lostRecordCount = Int(lane.core.replicas.lostRecords.count)
        mirrors = MirrorSample.all(of: lane)
        let groups = lane.service(GroupService.self).shards.activeMachines
        groupCount = groups.reduce(0) { $0 + $1.groupCount }
        memberCount = groups.reduce(0) { $0 + $1.memberCount }
        cpuSeconds = ProcessUsage.ofThread().cpuSeconds
        scrubIntervalMilliseconds = lane.core.settings[BrokerSettings.scrubIntervalMilliseconds]
    }
}
