import RecordFormat
import SimulationKit
import Testing

@testable import LogStorage
@testable import Replication

/// Each pair of what the metadata says and what the broker is, carried out, and compared with its row of
/// `RoleStep`.
@Suite("Changes of roles")
struct RoleTests {
    struct Pair: CustomTestStringConvertible {
        let assigned: AssignedRole
        let current: ReplicaRole
        var testDescription: String { "\(current), then \(assigned)" }
    }

    static let pairs = AssignedRole.allCases.flatMap { assigned in
        ReplicaRole.allCases.map { Pair(assigned: assigned, current: $0) }
    }

    /// What the metadata say, after a first state of leader epoch 1.
    private func assignment(_ role: AssignedRole, _ fixture: ReplicaFixture) -> PartitionAssignment {
        var assignment = fixture.assignment(leaderEpoch: 2, replicas: [1, 2, 3])
        switch role {
        case .leads: assignment.leaderEpoch = LeaderEpoch(3)
        case .leadsOn, .isDeleted: break
        case .follows: assignment.leader = 2
        case .hasNoLeader: assignment.leader = PartitionAssignment.noLeader
        case .hasNoReplica:
            assignment.leader = 2
            assignment.replicas = [2, 3]
        }
        return assignment
    }

    private func become(_ role: ReplicaRole, _ fixture: ReplicaFixture) {
        var first = fixture.assignment(leaderEpoch: 1, replicas: [1, 2, 3])
        first.inSyncReplicas = [1]
        switch role {
        case .absent: return
        case .leader: break
        case .follower: first.leader = 3
        case .leaderless: first.leader = PartitionAssignment.noLeader
        case .offline:
            fixture.disk.install(
                DiskFaultPlan([DiskFault([.open], trigger: .from(1), effect: .fail(.tooManyOpenFiles))]))
        }
        fixture.manager.apply(first, nodeID: 1)
        fixture.disk.liftFaults()
    }

    @Test("requests, coordinators, fetches and high watermark go as the table says", arguments: pairs)
    func row(_ pair: Pair) throws {
        let fixture = try ReplicaFixture()
        let partition = ReplicaFixture.partition
        become(pair.current, fixture)
        try #require(fixture.manager.role(of: partition) == pair.current)
        let producer = RecordingWaiter()
        let fetch = RecordingWaiter()
        if let leader = try? fixture.manager.leader(of: partition) {
            _ = try leader.append(TestBatches.batch(count: 3), acks: .all, waiter: producer, part: 0)
            fixture.settle()
            #expect(producer.finished == [0])
            _ = try leader.append(TestBatches.batch(count: 3), acks: .all, waiter: producer, part: 1)
            leader.wait(fetch, part: 2)
        }
        _ = fixture.manager.takeEffects(now: .zero)
        let highWatermark = fixture.manager.logs[partition]?.highWatermark

        let change =
            pair.assigned == .isDeleted
            ? fixture.manager.remove(partition)
            : fixture.manager.apply(assignment(pair.assigned, fixture), nodeID: 1)

        let step = RoleStep(pair.assigned, from: pair.current)
        #expect(change.previous == pair.current)
        #expect(change.coordinators == step.coordinators)
        switch step.requests {
        case .none: #expect(producer.errors.isEmpty && fetch.advanced.isEmpty)
        // The fetch reads again, and may find that its leader epoch is over.
        case .keepWaiting: #expect(producer.errors.isEmpty && fetch.advanced == [2])
        case .refuse:
            guard case .notLeader = producer.errors.first?.error else {
                Issue.record("\(producer.errors)")
                break
            }
            #expect(fetch.advanced == [2])
        case .forget:
            guard case .unknownPartition = producer.errors.first?.error else {
                Issue.record("\(producer.errors)")
                break
            }
            #expect(fetch.advanced == [2])
        }
        fixture.lane.flush()
        let asked = fixture.manager.takeEffects(now: .zero).fetches.filter { !$0.partitions.isEmpty }
        #expect(asked.map(\.leader) == (step.fetching == .start || step.fetching == .follow ? [2] : []))
        let log = fixture.manager.logs[partition]
        switch step.highWatermark {
        case .ends:
            #expect(log == nil)
            #expect(change.current == .absent)
        case .stays, .fromLeader, .fromReplicas:
            #expect(try #require(log).highWatermark >= highWatermark ?? .zero)
            let isLed = step.highWatermark == .fromReplicas
            #expect(isLed == (change.current == .leader))
        }
    }

    @Test("a leader whose log cannot be opened takes nothing, and comes back when there is room")
    func offline() throws {
        let fixture = try ReplicaFixture()
        become(.offline, fixture)
        #expect(throws: ReplicaError.self) { try fixture.manager.leader(of: ReplicaFixture.partition) }
        let changes = fixture.manager.retry()
        #expect(changes.map(\.coordinators) == [.start])
        _ = try fixture.manager.leader(of: ReplicaFixture.partition)
    }

    @Test("a topic that was made again under its name ends the coordinator of the one before")
    func madeAgain() throws {
        let fixture = try ReplicaFixture()
        _ = try fixture.lead(fixture.assignment())
        let other = fixture.assignment(topicID: TopicID(UniqueID(high: 8, low: 8)))
        #expect(fixture.manager.apply(other, nodeID: 1).coordinators == .restart)
        var followed = fixture.assignment(topicID: TopicID(UniqueID(high: 9, low: 9)), replicas: [1, 2])
        followed.leader = 2
        #expect(fixture.manager.apply(followed, nodeID: 1).coordinators == .stop)
    }
}
