import ClusterRules
import RecordFormat
import Testing

@Suite("Commands keep a replica in a topic's leader rack")
struct LeaderRackChoiceTests {
    private let racks: [Int32: String] = [1: "a", 2: "b", 3: "c", 4: "c"]

    private func resized(_ replicas: [Int32], to count: Int, inSync: [Int32]) -> [Int32] {
        var choice = ReplicaChoice(racks, replicas: replicas)
        return choice.resize(replicas, to: count, leader: 1, inSync: inSync, leaderRack: "c")
    }

    @Test("the rack gets the first new replica, and keeps one that is in sync")
    func resize() {
        #expect(resized([1], to: 3, inSync: [1]) == [1, 3, 2])
        #expect(resized([1, 2, 3], to: 2, inSync: [1, 2, 3]) == [1, 3])
        #expect(resized([1, 2, 3], to: 1, inSync: [1, 2, 3]) == [3])
        #expect(resized([1, 2, 3], to: 2, inSync: [1, 2]) == [1, 2])
    }

    @Test("a drain without the balancer stays in the rack")
    func drain() {
        let place = TopicPartition(topic: "t", partition: 0)
        let partition = DrainPlan.Partition(place: place, replicas: [3, 1])
        let plan = DrainPlan(emptying: 3, [partition], racks: racks, leaderRacks: ["t": "c"])
        #expect(plan.targets[place] == [4, 1])
    }
}
