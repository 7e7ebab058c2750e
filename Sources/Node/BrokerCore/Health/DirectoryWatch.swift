internal import Base
internal import LogStorage
internal import RaftController
internal import Settings
internal import Transport

/// Checks a node's log directories about once a second: their free space, and whether the node can continue
/// without those that have failed (KIP-858). On the first lane.
///
/// It cannot continue without the directory of the metadata log; nor if the failure cannot be reported to the
/// controller within `log.dir.failure.timeout.ms`, because no other broker takes over the partitions then.
package final class DirectoryWatch: NodeWatch, TimerHandler, @unchecked Sendable {
    // @unchecked: touched on the first lane only.

    private unowned let broker: BrokerLane
    private let core: LaneCore
    private let controller: ControllerAccess
    private let threads: DiskThreads
    private lazy var troubles = DiskTroubleReporter(core, controller, threads: threads)
    private var hasGivenUp = false
    /// Failed directories that were not reported to the controller yet, and when the failure was noticed, in
    /// monotonic milliseconds.
    private var unreported: [String: UInt64] = [:]
    /// The paths of the directories whose free space a thread is measuring.
    private var measured: Set<String> = []

    package init(_ broker: BrokerLane, threads: DiskThreads) {
        (self.broker, core, controller, self.threads) = (broker, broker.core, broker.controller, threads)
    }

    /// Looks from now on. A node whose disk fails while it waits for its cluster cannot continue either.
    package func start() {
        _ = troubles
        _ = core.lane.schedule(at: core.lane.nextMoment(everyMilliseconds: Self.intervalMilliseconds), self)
    }

    func timerFired(_ tag: UInt64) {
        look()
        start()
    }

    private static let intervalMilliseconds: Int64 = 1_000

    /// Some file systems need the disk to report their free space, and a lack of it has files removed.
    private func measure(_ directory: LogDirectory) {
        guard measured.insert(directory.path).inserted else { return }
        let before = directory.trouble
        broker.awaitWorker(.space(of: directory.path), { directory.watch() }) { [self] in
            measured.remove(directory.path)
            if directory.trouble != before { troubles.update() }
        }
    }

    private func look() {
        let store = core.logs.store
        for opened in store.directories { measure(opened.directory) }
        troubles.update()
        let failed = store.directories.filter { $0.directory.failure != nil }
        if hasGivenUp || failed.isEmpty { return }
        if let metadata = core.logs[MetadataLog.partition]?.directory, metadata.failure != nil {
            return giveUp(metadata, "it holds the metadata log")
        }
        let now = core.lane.timeSource.monotonicNanoseconds() / 1_000_000
        let limit = UInt64(core.settings[BrokerSettings.directoryFailureMilliseconds])
        for opened in failed {
            let path = opened.directory.path
            if controller.host?.membership.hasReported(failureOf: opened.properties.directoryID) ?? false {
                unreported[path] = nil
                continue
            }
            let since = unreported[path, default: now]
            unreported[path] = since
            if now - since >= limit {
                return giveUp(opened.directory, "its failure cannot be reported to the controller")
            }
        }
    }

    private func giveUp(_ directory: LogDirectory, _ reason: String) {
        hasGivenUp = true
        core.logger.log(
            .error, "this node cannot continue without a log directory, and stops",
            [LogField("path", directory.path), LogField("reason", reason)])
        broker.siblings.watches.giveUp()
    }
}
