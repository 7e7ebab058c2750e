import Testing

@testable import AdminHTTP

@Suite("Problems of a cluster")
struct ClusterProblemsTests {
    @Test("a disk is a problem if it has failed or is nearly full")
    func disks() {
        func found(isOffline: Bool = false, free: Int64, total: Int64 = 1000) -> [Bool] {
            var problems = ClusterProblems()
            problems.look(at: "/data", ofBroker: 1, isOffline: isOffline, free: free, total: total)
            return problems.all.map(\.isSevere)
        }
        #expect(found(free: 50) == [])
        #expect(found(free: 49) == [false])
        #expect(found(isOffline: true, free: -1, total: -1) == [true])
        // Brokers of older releases do not tell.
        #expect(found(free: -1, total: -1) == [])
    }

    @Test("lost committed records are a severe problem")
    func lostRecords() {
        var problems = ClusterProblems()
        for count in [0, 20] as [Int64] { problems.noteLost(recordCount: count, in: "/data", ofBroker: 1) }
        #expect(problems.all.map(\.isSevere) == [true])
    }

    @Test("severe problems come first, each with what to do")
    func order() {
        var problems = ClusterProblems()
        problems.noteOffline(broker: 2)
        problems.look(at: "/data", ofBroker: 1, isOffline: true, free: 0, total: 0)
        problems.noteOffline(broker: 3)
        #expect(problems.all.map(\.subject) == [.disk, .broker, .broker])
        #expect(problems.all.allSatisfy { !$0.hint.isEmpty })
    }
}
