package import Base
internal import LogStorage
internal import Replication
internal import Settings
internal import SystemIO
internal import Transport

/// Runs the `CacheTrimmer` of a lane, and has the threads of the log directories drop what it finds.
package final class PageCacheService: LaneService, TimerHandler {
    private let core: LaneCore
    private let workers: BlockingWork
    private let demand: CacheDemand
    private let trimmer: CacheTrimmer
    private var isEnabled = true
    private var timer: TimerID?

    /// A node that shares its machine uses no more of the page cache than `dmq.memory.bytes` says.
    package static func openResource(_ configuration: BrokerConfiguration, logger: Logger) -> (any Sendable)?
    {
        CacheDemand { [budget = configuration.memory.byteCount] in
            let size = Machine.pageCacheSize
            // The free memory may be meant for others.
            return budget < size.byteCount ? PageCacheSize(byteCount: budget) : size
        }
    }

    package init?(_ broker: BrokerLane) {
        guard let demand = broker.siblings.resources.lazy.compactMap({ $0 as? CacheDemand }).first,
            broker.core.configuration.roles.contains(.broker)
        else { return nil }
        (core, workers, self.demand) = (broker.core, broker.workers, demand)
        trimmer = CacheTrimmer(core.logs, demand) { [replicas = core.replicas] in replicas.cacheRole(of: $0) }
    }

    package func begin() {
        settingsChanged()
        schedule()
    }

    package func settingsChanged() { isEnabled = core.settings[BrokerSettings.dropsFromPageCache] }

    package func close() { if let timer = timer.take() { core.lane.cancel(timer) } }

    /// An idle lane wakes up at the same moments for its `LaneMaintenance`.
    private func schedule() {
        let moment = core.lane.nextMoment(everyMilliseconds: trimmer.pauseMilliseconds)
        timer = core.lane.schedule(at: moment, self)
    }

    package func timerFired(_ tag: UInt64) {
        for drop in trimmer.step(now: core.lane.now, isEnabled: isEnabled) { core.coldReads.start(drop) }
        if isEnabled, demand.claimMeasurement(now: core.lane.now) {
            // Without a thread, the last measurement stays valid.
            _ = workers.submit(for: .pageCacheSize) { [demand] in demand.measure() }
        }
        schedule()
    }
}
