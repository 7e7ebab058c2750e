internal import Base
internal import BrokerCoordinators
public import BrokerCore
internal import LogStorage
internal import Replication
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
    let services: [any ServiceMetrics]
    let lanes: [LaneSample]
    /// By `TopicNumbers`.
    let topics: [String?]
    /// By `RackNumber.index`.
    let racks: [String?]
    let tls: NodeTLS
    let memory: MemoryUse
    let nodeID: Int32
    /// In seconds since the Unix epoch.
    let startTime: Double

    package init?(of node: BrokerLanes) {
        guard let status = node.status(),
            let replication = node.replicationStatus(isSorted: false),
            let lags = node.first.service(ConsumerLagReader.self).read(),
            let lanes = node.gatherAndWait({ LaneSample($0) })
        else { return nil }
        self.status = status
        self.replication = replication
        self.lags = lags
        services = node.serviceTypes.compactMap { $0.metrics(of: node) }
        self.lanes = lanes
        topics = node.topicNumbers.names
        racks = node.first.core.racks.names
        tls = node.first.core.configuration.security.tls
        memory = MemoryUse(
            node.first.core.lane, node.first.core.configuration.memory,
            tailByteCount: lanes.first?.tailByteCount ?? 0)
        nodeID = node.first.core.nodeID
        startTime = Double(node.first.core.metrics.startTime) / 1000
    }

    /// Writes all families.
    public func write(to writer: inout some MetricWriter) {
        writeNode(&writer)
        memory.write(to: &writer)
        writeLanes(&writer)
        writeRequests(&writer)
        writeTopics(&writer)
        writeRackTraffic(&writer)
        writeLogs(&writer)
        writeReplication(&writer)
        writeGroups(&writer)
        writeController(&writer)
        writeCertificates(&writer)
        for service in services { service.write(to: &writer) }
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
}

/// What one lane has counted.
struct LaneSample: Sendable {
    let index: Int
    let counts: LaneMetrics.Counts
    let rackTraffic: RackTrafficTable
    let sendTimes: HistogramTable
    let syncTimes: [(path: String, times: HistogramTable)]
    let fileBudget: FileBudget
    let journals: [(path: String, statistics: JournalStatistics)]
    let inSyncChanges: InSyncChanges
    let streamedCount: Int
    /// The memory of the tails of all lanes, so each lane reports the same value.
    let tailByteCount: Int
    let lostRecordCount: Int
    let fetchSessionCount: Int
    let rememberedPartitionCount: Int
    let groupCount: Int
    let memberCount: Int
    let cpuSeconds: Double
    let longTurnCount: Int
    let longestTurnSeconds: Double

    init(_ lane: BrokerLane) {
        index = lane.index
        counts = lane.core.metrics.counts.separated()
        rackTraffic = RackTrafficTable(adding: [lane.core.metrics.rackTraffic])
        sendTimes = lane.core.lane.sendTimes.separated()
        fileBudget = lane.core.logs.store.fileBudget
        syncTimes = lane.logLane.syncTimes
        journals = lane.logLane.journalStatistics
        inSyncChanges = lane.core.replicas.inSyncChanges
        streamedCount = lane.core.replicas.streamedCount
        tailByteCount = lane.logLane.tailByteCount
        lostRecordCount = Int(lane.core.replicas.lostRecords.count)
        fetchSessionCount = lane.service(FetchService.self).sessions.count
        rememberedPartitionCount = lane.service(FetchService.self).remembered.partitionCount
        let groups = lane.service(GroupService.self).shards.activeMachines
        groupCount = groups.reduce(0) { $0 + $1.groupCount }
        memberCount = groups.reduce(0) { $0 + $1.memberCount }
        cpuSeconds = ProcessUsage.ofThread().cpuSeconds
        longTurnCount = lane.core.lane.turnMeter?.longCount ?? 0
        longestTurnSeconds = Double(lane.core.lane.turnMeter?.longestNanoseconds ?? 0) / 1e9
    }
}
