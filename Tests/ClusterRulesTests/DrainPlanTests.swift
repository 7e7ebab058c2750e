import ClusterRules
import RecordFormat
import Testing

@Suite("Where dmq broker drain moves replicas")
struct DrainPlanTests {
    private static let place = TopicPartition(topic: "t", partition: 0)

    private func plan(_ partitions: DrainPlan.Partition...) -> DrainPlan {
        DrainPlan(emptying: 3, partitions, racks: [1: "", 2: "", 3: "", 4: "", 5: ""])
    }

    @Test("a replica moves to the broker with the fewest, and keeps its place in the order")
    func moves() {
        let plan = plan(
            .init(place: Self.place, replicas: [3, 1]),
            .init(place: TopicPartition(topic: "u", partition: 0), replicas: [2, 4]))
        #expect(plan.targets == [Self.place: [5, 1]])
    }

    @Test("a partition that is already leaving the broker is not moved a second time")
    func repeated() {
        let plan = plan(.init(place: Self.place, replicas: [1, 2, 4, 3], removing: [3]))
        #expect(plan.targets.isEmpty && plan.stuck.isEmpty)
        #expect(plan.leaving == [Self.place])
    }

    @Test("a partition that is moving to the broker goes back, and gets no additional replica")
    func redirected() {
        let plan = plan(.init(place: Self.place, replicas: [1, 3, 2], removing: [2]))
        #expect(plan.targets == [Self.place: [1, 2]])
    }

    @Test("a partition stays if it has no leader, or if all other brokers have a replica")
    func stays() {
        let other = TopicPartition(topic: "u", partition: 0)
        let plan = plan(
            .init(place: Self.place, replicas: [3, 1], hasLeader: false),
            .init(place: other, replicas: [1, 2, 3, 4, 5]))
        #expect(plan.targets.isEmpty)
        #expect(plan.leaderless == [Self.place] && plan.stuck == [other])
    }
}
