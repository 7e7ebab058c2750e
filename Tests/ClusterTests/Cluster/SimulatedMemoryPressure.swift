import Base
import LogStorage
import SimulationKit
import SystemIO

@testable import Broker
@testable import BrokerCore
@testable import Transport

/// Evicts pages of a node's disk, so that its reads wait for loads, and fails the simulation if a lane waits
/// for the disk in a fetch. Runs are short, so pages age much faster than in a real page cache.
final class SimulatedMemoryPressure {
    private static let trustNanoseconds: UInt64 = 20_000_000
    /// Pages that were unused for this long may be evicted. Also the interval between evictions.
    private static let ageNanoseconds: UInt64 = 50_000_000

    /// False leaves all pages in the cache.
    var isOn = true
    private let cache: SimulatedPageCache
    private unowned let simulation: ClusterSimulation
    private weak var process: LaneProcess?
    private weak var lanes: BrokerLanes?
    private var generator = SeededGenerator(seed: SystemRandom.seed())

    /// Its loads are events of the simulation.
    static func reader(_ process: LaneProcess) -> ColdReader {
        let trust = process.simulation.trustsPageCache ? UInt64.max / 4 : trustNanoseconds
        nonisolated(unsafe) weak let process = process
        return ColdReader(
            submit: { _, job in
                guard let simulation = process?.simulation else { return false }
                simulation.loadCount += 1
                simulation.schedule(after: simulation.random.next() % 5_000_000) {
                    process?.runOnAnotherThread(job)
                }
                return true
            }, trustNanoseconds: trust, takesPauses: false)
    }

    /// Has a node drop all records that its readers have passed, however little it writes.
    static func shortCache() -> CacheDemand {
        var limits = CacheLimits()
        (limits.pieceByteCount, limits.windowNanoseconds) = (1, ageNanoseconds)
        (limits.leastBytesPerSecond, limits.leastLedBytesPerSecond) = (1, 1)
        return CacheDemand(limits: limits) { PageCacheSize(byteCount: 0) }
    }

    init(_ disk: SimulatedDisk, _ process: LaneProcess, _ lanes: BrokerLanes) {
        cache = disk.emptyPageCache()
        simulation = process.simulation
        self.process = process
        self.lanes = lanes
        cache.onColdRead = { [weak self] in self?.checkColdRead(of: $0, at: $1) }
        cache.mayDrop = { [weak self] in self?.mayEvict ?? true }
        evictLater()
    }

    private var connections: [Connection] { process?.lanes.flatMap(\.connections.all) ?? [] }

    /// Nothing protects the pages of a response that is complete but not yet sent.
    private var mayEvict: Bool { connections.allSatisfy { $0.outQueue.isEmpty && $0.responses.count <= 1 } }

    /// Evicts a whole file, and returns false if it is in use.
    func evict(_ path: String, of disk: SimulatedDisk) -> Bool {
        mayEvict && disk.evict(path, unusedForNanoseconds: Self.ageNanoseconds)
    }

    private func evictLater() {
        simulation.schedule(after: Self.ageNanoseconds) { [weak self] in
            guard let self, process?.isOver == false else { return }
            if isOn, mayEvict { cache.evict(unusedForNanoseconds: Self.ageNanoseconds, &generator) }
            evictLater()
        }
    }

    private func checkColdRead(of path: String, at position: Int) {
        if lanes?.all.contains(where: { $0.service(FetchService.self).coldFetches.isSearching }) == true {
            simulation.fail("a fetch has searched \(path) at \(position) on the disk")
        }
        for connection in connections {
            for index in 0..<connection.outQueue.count {
                guard case .file(let region) = connection.outQueue[index], region.file.path == path,
                    region.position == position
                else { continue }
                simulation.fail("a fetch has sent \(path) at \(position) from the disk")
            }
        }
    }
}
