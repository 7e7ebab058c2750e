package import Base
package import ClusterMetadata
package import ClusterRules
package import KafkaProtocol
package import Settings
internal import Synchronization

/// A node's clocks together with its `ClockTable`. For any thread.
package final class ClusterClock: TimeSource {
    private let machine: any TimeSource
    private let table: Locked<ClockTable>
    /// The table's `steadyClocks`, written under its lock. Without them `steadyOwn` matches no wall clock.
    private let steadyOwn = Atomic<Int64>(.min)
    private let earliestPeer = Atomic<Int64>(.max)

    package init(_ machine: any TimeSource, _ configuration: BrokerConfiguration) {
        self.machine = machine
        table = Locked(
            ClockTable(
                node: configuration.nodeID, wall: machine.wallClockMilliseconds(),
                monotonic: Int64(machine.monotonicNanoseconds() / 1_000_000),
                waitMilliseconds: configuration.settings[BrokerSettings.clockWaitMilliseconds]))
    }

    package func monotonicNanoseconds() -> UInt64 { machine.monotonicNanoseconds() }
    package func wallClockMilliseconds() -> Int64 { machine.wallClockMilliseconds() }

    /// Usually takes no lock, because all lanes ask for each request to a coordinator.
    package func clusterTime() -> ClusterTime {
        let steady = SteadyClocks(
            own: steadyOwn.load(ordering: .acquiring), earliestPeer: earliestPeer.load(ordering: .relaxed))
        return steady.time(wall: wallClockMilliseconds(), monotonic: monotonicMilliseconds)
            ?? withTable { $0.time }
    }

    private var monotonicMilliseconds: Int64 { Int64(monotonicNanoseconds() / 1_000_000) }

    package var readings: [ClockReading] { withTable { $0.readings } }

    /// Runs `body` with the table at the present moment.
    package func withTable<Value: Sendable>(_ body: (inout ClockTable) -> Value) -> Value {
        table.withLock { table in
            table.observe(wall: wallClockMilliseconds(), monotonic: monotonicMilliseconds)
            let value = body(&table)
            let steady = table.steadyClocks
            if let steady { earliestPeer.store(steady.earliestPeer, ordering: .relaxed) }
            steadyOwn.store(steady?.own ?? .min, ordering: .releasing)
            return value
        }
    }

    /// Takes the brokers whose clocks count, and the time to wait for them.
    package func follow(_ image: MetadataImage, _ settings: SettingValues) {
        let (ids, wait) = (image.comparedBrokers.map(\.id), settings[BrokerSettings.clockWaitMilliseconds])
        withTable { table in
            table.waitMilliseconds = wait
            table.expect(ids)
        }
    }
}

/// Three numbers for each `ClockReading`: the node ID, the shown time and the trusted one.
extension ClocksField {
    package static func make(_ readings: [ClockReading]) -> UnknownTaggedField {
        make(numbers: readings.flatMap { [Int64($0.node), $0.shown, $0.trusted] })
    }

    package static func read(_ fields: [UnknownTaggedField]) -> [ClockReading] {
        let all = numbers(in: fields) ?? []
        return stride(from: 0, to: all.count - 2, by: 3).map {
            ClockReading(node: Int32(clamping: all[$0]), shown: all[$0 + 1], trusted: all[$0 + 2])
        }
    }
}
