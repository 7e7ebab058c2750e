import ClusterRules
import RecordFormat
import Testing

@Suite("Readiness of a node that has started")
struct ReadinessTests {
    private let events = TopicPartition(topic: "events", partition: 0)

    private func facts(
        hasQuorum: Bool = true, isFenced: Bool = false, hasLeader: Bool = true, isInSync: Bool = true,
        isAdding: Bool = false, hasDirectory: Bool = true, isRepairing: Bool = false
    ) -> Readiness.Facts {
        var facts = Readiness.Facts(hasQuorum: hasQuorum, isFenced: isFenced)
        facts.add(
            events, hasLeader: hasLeader, isInSync: isInSync, isAdding: isAdding, hasDirectory: hasDirectory,
            isRepairing: isRepairing)
        return facts
    }

    private func outcome(_ facts: Readiness.Facts) -> String {
        var readiness = Readiness()
        return switch readiness.check(facts) {
        case .ready(let leaderless): "ready, \(leaderless.count) leaderless"
        case .waiting(.catchingUp(let replicas)): "behind in \(replicas.example?.description ?? "")"
        case .waiting(.failedDirectory(let replicas)): "\(replicas.count) failed"
        case .waiting(.repairing(let replicas)): "\(replicas.count) incomplete"
        case .waiting(.noQuorum): "no quorum"
        case .waiting(.fenced): "fenced"
        }
    }

    @Test("it waits for the quorum, for the controller and for its replicas")
    func obstacles() {
        #expect(outcome(facts()) == "ready, 0 leaderless")
        #expect(outcome(facts(hasQuorum: false)) == "no quorum")
        #expect(outcome(facts(isFenced: true)) == "fenced")
        #expect(outcome(facts(isRepairing: true)) == "1 incomplete")
        #expect(outcome(facts(isInSync: false)) == "behind in events-0")
        #expect(outcome(facts(isInSync: false, hasDirectory: false)) == "1 failed")
    }

    @Test("it waits neither for partitions without a leader nor for replicas that are being added")
    func exceptions() {
        #expect(outcome(facts(hasLeader: false, isInSync: false)) == "ready, 1 leaderless")
        #expect(outcome(facts(isInSync: false, isAdding: true)) == "ready, 0 leaderless")
    }

    @Test("once ready it stays ready, whatever happens to the others")
    func staysReady() {
        var readiness = Readiness()
        _ = readiness.check(facts(isInSync: false))
        #expect(!readiness.isReached)
        let first = readiness.check(facts())
        let later = readiness.check(facts(hasQuorum: false, isFenced: true, isInSync: false))
        #expect(readiness.isReached && later == first)
    }
}
