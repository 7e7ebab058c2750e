import ClusterRules
import Testing

@testable import AdminHTTP

@Suite("Problems of a cluster")
struct ClusterProblemsTests {
    @Test("partitions without a leader do not hide those that are only under-replicated")
    func partitions() {
        var counts = PartitionCounts()
        for (hasLeader, inSyncCount) in [(false, 0), (true, 2), (true, 2), (true, 3)] {
            let health = PartitionHealth(
                hasLeader: hasLeader, replicaCount: 3, addingCount: 0, inSyncCount: inSyncCount,
                neededCount: 2)
            counts.add(health, isReassigning: false)
        }
        var problems = ClusterProblems()
        problems.add(counts)
        #expect(
            problems.all.map(\.message) == [
                "1 partition without a leader cannot be used.",
                "2 partitions have replicas that are not in sync.",
            ])
    }

    @Test("severe problems come first, each with what to do")
    func order() {
        var problems = ClusterProblems()
        problems.noteOffline(broker: 2)
        problems.add(.offline, of: "/data", broker: 1)
        problems.noteOffline(broker: 3)
        #expect(problems.all.map(\.subject) == [.disk, .broker, .broker])
        #expect(problems.all.allSatisfy { !$0.hint.isEmpty })
    }
}
