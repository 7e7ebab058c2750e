import Balancing
import Base
import RecordFormat
import SimulationSeeds
import Testing

extension ModelCluster {
    /// What the controller does between two plans.
    fileprivate mutating func pinLeaders() {
        let fit = state.brokers.filter { !$0.isDemoted && !$0.isCordoned && $0.drain == nil }
        for (index, topic) in state.topics.enumerated() where topic.leaderRack != nil {
            let favoured = fit.filter { $0.rack == topic.leaderRack }.map(\.id)
            for (number, var partition) in topic.partitions.enumerated() {
                let ready = partition.inSync.filter {
                    favoured.contains($0) && !partition.removing.contains($0)
                }
                guard let best = partition.replicas.firstIndex(where: ready.contains) else { continue }
                partition.leader = partition.replicas[best]
                if self[broker: partition.replicas[0]].rack != topic.leaderRack {
                    partition.replicas.swapAt(0, best)
                    partition.places.swapAt(0, best)
                }
                state.topics[index].partitions[number] = partition
            }
        }
    }

    @discardableResult
    fileprivate mutating func settleWithController(pace: Int = .max) -> Plan {
        pinLeaders()
        return settle(pace: pace) { $0.pinLeaders() }
    }
}

/// `SafetyRules` checks that no plan takes a leader out of its rack without need.
struct LeaderRackPlanTests {
    /// Brokers 1 and 4 of six are in the topic's rack.
    private func pinned(brokers: Int = 6, replicas: Int) -> ModelCluster {
        var cluster = ModelCluster(brokerCount: brokers, rackCount: 3)
        cluster.addTopic("pinned", partitions: 12, replicas: replicas)
        cluster.state.topics[0].leaderRack = "rack-0"
        return cluster
    }

    @Test(arguments: Seeds.range(debug: 20, release: 200))
    func plannerAndControllerComeToRest(seed: UInt64) {
        var cluster = PlannerPropertyTests.randomCluster(seed)
        var random = SeededGenerator(seed: seed)
        let racks: [String?] = [nil, nil, "rack-0", "rack-0", "rack-1", "typo"]
        for _ in 0..<3 {
            for topic in cluster.state.topics.indices {
                cluster.state.topics[topic].leaderRack = racks.randomElement(using: &random)!
            }
            cluster.settleWithController(pace: 30)
            PlannerPropertyTests.disturb(&cluster)
        }
    }

    @Test(arguments: [1, 2, 3])
    func onlyPartitionsOutsideTheRackAreCopied(replicas: Int) {
        var cluster = pinned(replicas: replicas)
        cluster.settleWithController()
        #expect(cluster.leaderCounts() == [6, 0, 0, 6, 0, 0])
        let copyCount = cluster.history.count { $0.reason == .leaderRack }
        #expect(copyCount == 12 - 4 * replicas)
    }

    @Test func otherTopicsMakeUpForTheLeadersUntilTheRackIsCleared() {
        var cluster = pinned(brokers: 3, replicas: 3)
        cluster.addTopic("free", partitions: 24)
        cluster.settleWithController()
        #expect(cluster.leaderCounts(of: "pinned") == [12, 0, 0])
        #expect(cluster.leaderCounts(of: "free") == [0, 12, 12])
        cluster.state.topics[0].leaderRack = nil
        cluster.settleWithController()
        #expect(cluster.leaderCounts(of: "pinned") == [4, 4, 4])
        #expect(cluster.leaderCounts(of: "free") == [8, 8, 8])
    }

    @Test func aCordonedRackChangesNothing() {
        var cluster = ModelCluster(brokerCount: 3, rackCount: 3)
        cluster.addTopic("pinned", Array(repeating: [2, 3, 1], count: 2))
        cluster.addTopic("free", partitions: 3)
        cluster.state.topics[0].leaderRack = "rack-0"
        cluster[broker: 1].isCordoned = true
        cluster.settleWithController()
        #expect(cluster.leaderCounts(of: "pinned") == [0, 1, 1])
        #expect(cluster.leaderCounts(of: "free") == [1, 1, 1])
    }

    @Test func aFullDiskGivesOtherTopicsAwayFirst() {
        var cluster = ModelCluster(brokerCount: 2, rackCount: 2)
        cluster.addTopic("pinned", Array(repeating: [1], count: 6))
        cluster.addTopic("free", Array(repeating: [1], count: 3))
        cluster.state.topics[0].leaderRack = "rack-0"
        cluster.updatePartitions { $0.load.byteCount = gibibyte }
        for id: Int32 in [1, 2] { cluster.giveDisks(id, [10 * gibibyte]) }
        let moved = cluster.plan().moves.filter { $0.reason == .diskSpace }.map(\.partition.topic)
        #expect(moved == ["free", "free"])
    }

    @Test func aDrainLeavesTheRackOnlyWithItsLastBroker() {
        var cluster = pinned(replicas: 1)
        cluster.settleWithController()
        cluster.options.isAutomatic = false
        cluster[broker: 1].drain = .toAnyBroker
        cluster.settleWithController()
        #expect(cluster.leaderCounts() == [0, 0, 0, 12, 0, 0])
        cluster[broker: 4].drain = .toAnyBroker
        cluster.settleWithController()
        #expect(cluster.leaderCounts() == [0, 3, 3, 0, 3, 3])
    }

    @Test func theRackIsFilledOnlyAsFarAsItsDisksAllow() {
        var cluster = pinned(brokers: 3, replicas: 1)
        cluster.updatePartitions { $0.load.byteCount = gibibyte }
        cluster.giveDisks(1, [10 * gibibyte])
        let blocker = cluster.settleWithController().blockers.first { $0.reason == .leaderRack }
        #expect(cluster.leaderCounts()[0] == 7)
        #expect(blocker?.cause == .noSpace)
    }
}
