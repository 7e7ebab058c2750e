internal import Base
internal import KafkaProtocol
package import LogStorage
internal import RaftController
internal import RemoteLog

extension RemoteLogReport {
    /// Nil unless the log is tiered, and this lane leads it.
    package init?(_ log: PartitionLog, _ core: LaneCore) {
        guard log.isTiered, core.replicas.role(of: log.partition) == .leader else { return nil }
        let manifest = CommittedLog(log.partition, core.metadata)?.manifest ?? RemoteManifest()
        let tail = log.tiering.tail(core.coldReads.access)
        self.init()
        byteCount = manifest.byteCount
        segmentCount = Int64(manifest.count)
        startOffset = log.earliestOffset
        localStartOffset = log.logStartOffset
        endOffset = tail.startOffset
        tailByteCount = tail.byteCount
        if tail.closed.isEmpty
            || TieringRules.isFrozen(core.metadata.configurations[.topic(log.partition.topic)])
        {
            return
        }
        lagByteCount = tail.byteCount - tail.active.byteCount
        // A segment is closed when the next one is created.
        let closed = (tail.closed.dropFirst().first ?? tail.active).createdMilliseconds
        lagMilliseconds = max(core.lane.timeSource.wallClockMilliseconds().subtractingSaturated(closed), 0)
    }
}

extension RemoteStorageReport {
    /// Nil if neither the broker nor its cluster has tiered storage.
    package init?(of lane: BrokerLane) {
        if let bucket = lane.hooks.bucket {
            self = bucket.report
            return
        }
        if lane.core.metadata.remoteLogs.folders.isEmpty { return nil }
        self.init()
        failure = "the cluster has tiered topics, but this broker has no dmq.remote.storage.url; set it"
        failureMilliseconds = lane.core.lane.timeSource.wallClockMilliseconds().subtractingSaturated(
            lane.core.metrics.startTime)
    }
}
