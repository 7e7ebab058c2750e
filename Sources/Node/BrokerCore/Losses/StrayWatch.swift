internal import LogStorage
internal import RaftController
internal import Transport

/// Has the `-stray` folders of each log directory looked after, once a second while the node serves.
package final class StrayWatch: NodeWatch, TimerHandler, @unchecked Sendable {
    // @unchecked: the variables are touched on the first lane only.

    private unowned let broker: BrokerLane
    private var keepers: [StrayKeeper] = []

    private static let intervalMilliseconds: Int64 = 1_000
    /// How long a request waits for the measurements of a new loss, and how often it checks for them.
    private static let patienceMilliseconds: Int64 = 500
    private static let pollMilliseconds: Int64 = 10

    package init(_ broker: BrokerLane) { self.broker = broker }

    package func serve() {
        keepers = broker.core.logs.store.directories.map { StrayKeeper($0.directory, broker) }
        schedule()
    }

    private func schedule() {
        let lane = broker.core.lane
        _ = lane.schedule(at: lane.nextMoment(everyMilliseconds: Self.intervalMilliseconds), self)
    }

    package func timerFired(_ tag: UInt64) {
        for keeper in keepers { keeper.tick() }
        broker.siblings.watches[LossWatch.self]?.tick()
        schedule()
    }

    /// Calls `done` on the lane of `asker` when the latest losses have been measured, or if that takes long.
    package static func afterNewLosses(on asker: BrokerLane, done: @escaping () -> Void) {
        wait(on: asker, forMilliseconds: patienceMilliseconds, done: done)
    }

    private static func wait(on asker: BrokerLane, forMilliseconds rest: Int64, done: @escaping () -> Void) {
        let directories = asker.core.logs.store.onlineDirectories
        guard rest > 0, directories.contains(where: \.directory.strays.hasUnmeasuredLoss) else {
            return done()
        }
        asker.siblings.first.perform { first in
            for keeper in first.siblings.watches[StrayWatch.self]?.keepers ?? [] { keeper.lookIfOutdated() }
        }
        asker.core.lane.schedule(afterMilliseconds: pollMilliseconds) {
            wait(on: asker, forMilliseconds: rest - pollMilliseconds, done: done)
        }
    }
}
