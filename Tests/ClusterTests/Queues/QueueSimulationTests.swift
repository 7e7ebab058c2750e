import RecordFormat
import SimulationSeeds
import Testing

@testable import Broker
@testable import BrokerCore
@testable import BrokerQueues

/// What can be wrong with a queue. The raw value is part of the failure that must be found.
enum PlantedQueueBug: String, CaseIterable {
    case forgetsState = "after its acceptance"
    case endsLocksEarly = "two members hold"
    case dropsDeadLetters = "nor a dead letter"
    case ignoresKeys = "out of order"
    case ignoresTimes = "is early"
    case skipsBackoff = "without a back-off"

    /// The setting of the group that the broker does not get.
    fileprivate var lostSetting: String? {
        switch self {
        case .ignoresKeys: "dmq.share.key.order.enable"
        case .ignoresTimes: "dmq.share.deliver.at.enable"
        case .skipsBackoff: "dmq.share.retry.backoff.ms"
        default: nil
        }
    }

    fileprivate func plant(in queue: LedQueue) {
        guard let state = queue.state else { return }
        switch self {
        case .endsLocksEarly:
            state.rules.lockDuration = 1
            state.rules.backoff = 0
        case .dropsDeadLetters: state.rules.writesDeadLetters = false
        default: break
        }
    }
}

@Suite("Share groups under faults")
struct QueueSimulationTests {
    private func prepare(_ simulation: ClusterSimulation, bug: PlantedQueueBug? = nil) -> QueueHistory {
        let history = QueueHistory(simulation)
        simulation.hasFewClients = true
        simulation.planner.levels = .defaults
        simulation.settingChanges = [
            "group.share.record.lock.duration.ms": "\(QueueHistory.lockMilliseconds)",
            "share.coordinator.state.topic.num.partitions": "1", "share.coordinator.write.timeout.ms": "400",
            "share.coordinator.state.topic.replication.factor": "3",
            "share.coordinator.snapshot.update.records.per.snapshot": "5",
        ]
        simulation.makeMoreClients = { [unowned simulation] in
            let owner = try QueueOwner(130, simulation, history)
            if let name = bug?.lostSetting { owner.settings[name] = nil }
            let workers: [SimulatedClient] = try (131...133).map { try QueueWorker($0, simulation, history) }
            return workers + [owner]
        }
        var hasForgotten = false
        simulation.plantInNode = { [unowned simulation] node in
            let errors = simulation.servers.map(\.clock.errorMilliseconds)
            let known = history.clockErrors
            history.clockErrors = errors.reduce(known.lowerBound, min)...errors.reduce(known.upperBound, max)
            guard let bug else { return }
            for queue in node.lanes.all.flatMap({
                $0.service(QueueService.self).queues(of: QueueHistory.group)
            }) {
                bug.plant(in: queue)
                guard bug == .forgetsState, !hasForgotten, let offset = history.confirmedAt.keys.min() else {
                    continue
                }
                hasForgotten = true
                let coordinator = ShareStateClient(broker: node.lanes.first, key: queue.key)
                simulation.schedule(after: 100_000_000) {
                    node.process.run {
                        coordinator.ask(.initialize(stateEpoch: 9, startOffset: Offset(offset))) { _ in }
                    }
                }
            }
        }
        return history
    }

    private func run(_ seeds: Range<UInt64>, _ faults: [ClusterFault]?) throws {
        var confirmedCount = 0
        for seed in seeds {
            let simulation = try ClusterSimulation(seed: seed, faults: faults)
            let history = prepare(simulation)
            let failure = simulation.run(faultMilliseconds: 3500)
            let trace = simulation.trace.all.suffix(seeds.count == 1 ? .max : 60).joined(separator: "\n")
            try #require(failure == nil && history.isVerified, "seed \(seed): \(failure ?? "")\n\(trace)")
            confirmedCount += history.confirmedAt.count
        }
        #expect(confirmedCount > 0)
    }

    @Test("each record is accepted or dead in the end, has one holder, and keeps its order and its time")
    func allFaults() throws { try run(Seeds.range(debug: 1, release: 5), nil) }

    @Test("the same holds while leaders and coordinators keep changing")
    func failovers() throws {
        try run(
            Seeds.range(debug: 1, release: 3, cost: 2),
            [.kill, .losePower, .pause, .bridge, .moveLeader, .moveLane])
    }

    @Test("records whose pages are evicted during a slow write of the state are loaded before they are sent")
    func slowWrites() throws { try run(18..<20, nil) }

    @Test("a planted bug is found", arguments: PlantedQueueBug.allCases)
    func planted(_ bug: PlantedQueueBug) throws {
        // With most seeds, a dropped dead letter first shows as a record that is out of order.
        let miss = try Seeds.miss(bug.rawValue, in: 1...16) { seed in
            let simulation = try ClusterSimulation(seed: seed, faults: [])
            _ = prepare(simulation, bug: bug)
            return simulation.run(faultMilliseconds: 2000)
        }
        #expect(miss == nil)
    }
}
