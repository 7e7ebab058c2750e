internal import Base
package import ClusterRules
internal import LogStorage
internal import SystemIO
internal import Transport

/// Has a thread look after the volume of `dmq.journal.dir` once a second, and reports what it finds.
package final class JournalVolumeWatch: NodeWatch, TimerHandler, @unchecked Sendable {
    // @unchecked: `broker` is touched on the first lane only.

    private unowned let broker: BrokerLane
    private let volume: JournalVolume
    /// Not those of the node, which must be able to stop in order while the volume hangs.
    private let workers: BlockingWork?

    private static let intervalMilliseconds: Int64 = 1_000

    package init?(_ broker: BrokerLane, threads: DiskThreads) {
        guard let volume = broker.core.logs.store.journalVolume else { return nil }
        (self.broker, self.volume, workers) = (broker, volume, threads.makeWorkers?())
    }

    package func serve() { timerFired(0) }

    package func timerFired(_ tag: UInt64) {
        let lane = broker.core.lane
        _ = lane.schedule(at: lane.nextMoment(everyMilliseconds: Self.intervalMilliseconds), self)
        guard let workers else { return broker.runWithoutWorker(volume.watch) }
        _ = workers.submit(for: .space(of: volume.path)) { [volume] in volume.watch() }
    }

    package func end() { workers?.abandon() }

    package var findings: [Finding] {
        let (status, node) = (volume.status, broker.core.nodeID)
        return [
            status.trouble.map { Finding.ofJournalVolume(volume.path, node: node, reason: $0) },
            Finding.ofLeftOverJournals(status.leftOverPaths, node: node),
            Finding.ofSharedJournalDevice(
                volume.path, node: node, directories: status.sharingPaths, isOnRoot: status.isOnRoot),
        ].compactMap(\.self)
    }
}
