internal import Base
internal import BrokerCore
internal import BrokerMetrics
internal import KafkaProtocol
internal import LogStorage
internal import Security
internal import SystemIO
internal import Transport

/// Keeps the last hour of a broker for the charts of the console. At the end of each interval every lane adds
/// the growth of the counters that it has for `/metrics`, so requests cost nothing more.
package final class HistoryService: LaneService, HistoryHook, TimerHandler {
    private let core: LaneCore
    /// Shared by the lanes of a node.
    private let history: Locked<BrokerHistory>
    /// Only the first lane has one.
    private let lag: TotalLagReader?
    private var isRecording = false
    /// The counters at the last sample.
    private var traffic = TopicTraffic()
    private var produceCounts = [Int](repeating: 0, count: HistorySample.bucketCount)

    init?(_ broker: BrokerLane) {
        guard broker.core.configuration.roles.contains(.broker) else { return nil }
        core = broker.core
        if broker.index == 0 {
            history = Locked(BrokerHistory(laneCount: broker.siblings.all.count))
            lag = TotalLagReader(broker)
        } else {
            history = broker.siblings.first.service(HistoryService.self).history
            lag = nil
        }
        broker.hooks.history = self
    }

    func beginRecording() {
        isRecording = true
        let now = core.lane.timeSource.wallClockMilliseconds()
        schedule(after: now - now % HistorySample.intervalMilliseconds, now: now)
    }

    func end() { isRecording = false }

    private func schedule(after timestamp: Int64, now: Int64) {
        let wait = timestamp + HistorySample.intervalMilliseconds - now
        _ = core.lane.schedule(at: core.lane.moment(afterMilliseconds: wait), self)
    }

    func timerFired(_ tag: UInt64) {
        guard isRecording else { return }
        let (now, interval) = (
            core.lane.timeSource.wallClockMilliseconds(), HistorySample.intervalMilliseconds
        )
        // Timers go by the monotonic clock, so they may be early or late on the wall clock.
        let timestamp = (now + interval / 2) / interval * interval
        schedule(after: timestamp, now: now)
        let sample = takeSample(at: timestamp)
        history.withLock { $0.add(sample) }
        lag?.read { [history] total in history.withLock { $0.setLag(total, at: timestamp) } }
    }

    private func takeSample(at timestamp: Int64) -> HistorySample {
        var sample = HistorySample(timestamp: timestamp)
        let total = core.metrics.totalTraffic
        sample.bytesIn = Int64(total.bytesIn &- traffic.bytesIn)
        sample.bytesOut = Int64(total.bytesOut &- traffic.bytesOut)
        sample.recordsIn = Int64(total.recordsIn &- traffic.recordsIn)
        sample.recordsOut = Int64(total.recordsOut &- traffic.recordsOut)
        traffic = total
        let counts = core.metrics.counts.requests[Int(APIKey.produce.rawValue)].counts
        for bucket in counts.indices {
            sample.produceCounts[bucket] = Int64(counts[bucket] &- produceCounts[bucket])
        }
        produceCounts = counts
        sample.logBytes = LaneStatus(core).byteCount
        guard core.lane.index == 0 else { return sample }
        sample.lag = nil
        for opened in core.logs.store.directories where opened.directory.failure == nil {
            guard let space = opened.directory.space else { continue }
            sample.diskUsedBytes = sample.diskUsedBytes.addingSaturated(space.total - space.available)
            sample.diskTotalBytes = sample.diskTotalBytes.addingSaturated(space.total)
        }
        return sample
    }

    func response(
        to request: DescribeClusterRequest, _ context: RequestContext
    ) -> DescribeClusterResponse? {
        guard let since = HistorySinceField.read(request.unknownTaggedFields), isRecording
        else { return nil }
        guard context.isFromNode || context.allowsOnCluster(.describe) else {
            return DescribeClusterResponse(errorCode: .clusterAuthorizationFailed)
        }
        let samples = history.withLock { $0.samples(after: since) }
        var response = DescribeClusterResponse(clusterID: context.core.clusterID)
        response.unknownTaggedFields = [HistoryField.make(numbers: HistorySample.numbers(of: samples))]
        return response
    }
}
