import ClusterRules
import RecordFormat
import Testing

@Suite("Which brokers are demoted, and for how long")
struct DemotionJudgeTests {
    /// A judge whose verdicts are carried out at once.
    private struct Court {
        var judge = DemotionJudge()
        var standings: [Int32: BrokerStanding] = [:]
        var quiet: Set<Int32> = []
        private var now = Duration.zero
        private let ids: ClosedRange<Int32>

        init(brokers: Int32 = 3) {
            ids = 1...brokers
            report([:])
        }

        /// Heartbeats of all brokers that are not quiet, with the peers that each cannot reach.
        mutating func report(_ peers: [Int32: Set<Int32>]) {
            for id in ids where !quiet.contains(id) {
                judge.note(FaultReport(unreachablePeers: peers[id] ?? []), of: id)
            }
        }

        /// Reviews now, and after each of so many seconds.
        mutating func pass(seconds: Int) {
            for second in 0...seconds {
                if second > 0 { now += .seconds(1) }
                let brokers = ids.map { id in
                    DemotionJudge.Broker(
                        id: id, isQuiet: quiet.contains(id), standing: standings[id] ?? BrokerStanding())
                }
                for verdict in judge.review(brokers, now: now, patience: .seconds(1), probation: .seconds(20))
                {
                    standings[verdict.brokerID] = (standings[verdict.brokerID] ?? BrokerStanding()).replacing(
                        verdict.entries, now: Timestamp(now.components.seconds * 1000), offset: .zero)
                }
            }
        }

        var faulty: [Int32] { standings.filter { $0.value.isFaulty }.keys.sorted() }
        func condition(_ id: Int32) -> ReplicaCondition { standings[id]?.condition(in: []) ?? .healthy }
    }

    struct Situation: Sendable, CustomTestStringConvertible {
        let testDescription: String
        var brokers: Int32 = 3
        var quiet: Set<Int32> = []
        let reports: [Int32: Set<Int32>]
        let atOnce: [Int32]
        var later: [Int32]?
    }

    @Test(
        "as few brokers as explain the reports",
        arguments: [
            Situation(testDescription: "a paused broker", quiet: [1], reports: [2: [1]], atOnce: [1]),
            Situation(testDescription: "its heartbeats pass", reports: [2: [1], 3: [1]], atOnce: [1]),
            Situation(testDescription: "one accuses all", reports: [1: [2, 3]], atOnce: [1]),
            Situation(testDescription: "a single report", reports: [3: [1]], atOnce: [], later: [1]),
            Situation(testDescription: "each other", reports: [1: [2], 2: [1]], atOnce: [], later: [2]),
            Situation(testDescription: "cut only from the controller", quiet: [1], reports: [:], atOnce: []),
            Situation(
                testDescription: "two are paused", quiet: [1, 2], reports: [3: [1, 2]], atOnce: [1, 2]),
            Situation(
                testDescription: "all links", reports: [1: [2, 3], 2: [1, 3], 3: [1, 2]], atOnce: []),
            Situation(testDescription: "two brokers", brokers: 2, reports: [2: [1]], atOnce: [], later: [1]),
            Situation(testDescription: "itself and a stranger", reports: [1: [1, 9]], atOnce: []),
        ])
    func blame(_ situation: Situation) {
        var court = Court(brokers: situation.brokers)
        court.quiet = situation.quiet
        court.report(situation.reports)
        court.pass(seconds: 0)
        #expect(court.faulty == situation.atOnce)
        court.pass(seconds: 60)
        #expect(court.faulty == situation.later ?? situation.atOnce)
    }

    @Test("a broker rests, is on probation and is well; each further fault doubles that, up to a limit")
    func probation() {
        var court = Court()
        for seconds in [20, 40, 80, 160, 320, 320] {
            court.report([2: [1], 3: [1]])
            court.pass(seconds: 3)
            court.report([:])
            court.pass(seconds: 1)
            #expect(court.condition(1) == .resting)
            court.pass(seconds: seconds - 2)
            #expect(court.condition(1) == .onProbation)
            court.pass(seconds: 1)
            #expect(court.condition(1) == .healthy)
        }
        court.pass(seconds: 3_600)
        court.report([2: [1], 3: [1]])
        court.pass(seconds: 0)
        #expect(court.standings[1]?.faultCount == 1)
    }

    @Test("a new controller ends no demotion before it has heard from the broker for a whole probation")
    func newController() {
        var court = Court()
        court.report([2: [1], 3: [1]])
        court.pass(seconds: 1)
        court.judge = DemotionJudge()
        court.quiet = [1]
        court.report([:])
        court.pass(seconds: 100)
        #expect(court.condition(1) == .unreachable)
        court.quiet = []
        court.report([:])
        court.pass(seconds: 19)
        #expect(court.condition(1) == .onProbation)
    }

    @Test("a new controller does not blame the first broker that reports for the silence of the others")
    func firstReport() {
        var court = Court(brokers: 4)
        court.judge = DemotionJudge()
        court.judge.note(FaultReport(unreachablePeers: [1, 3, 4]), of: 2)
        court.pass(seconds: 0)
        #expect(court.faulty.isEmpty)
        for id: Int32 in [2, 3, 4] { court.judge.note(FaultReport(unreachablePeers: [1]), of: id) }
        court.pass(seconds: 0)
        #expect(court.faulty == [1])
    }

    @Test("a broker that may be dead is demoted before one that is alive")
    func order() {
        var judge = DemotionJudge()
        let disk = DirectoryID(UniqueID(high: 9, low: 1))
        judge.note(FaultReport(unreachablePeers: [2], diskTroubles: [disk: .slow]), of: 1)
        let brokers = [1, 2].map { DemotionJudge.Broker(id: $0, isQuiet: $0 == 2, standing: .init()) }
        let verdicts = judge.review(brokers, now: .zero, patience: .seconds(1), probation: .seconds(20))
        #expect(verdicts.map(\.brokerID) == [2, 1])
    }

    @Test("a disk in trouble affects its own replicas only")
    func disk() {
        let (bad, good) = (DirectoryID(UniqueID(high: 9, low: 1)), DirectoryID(UniqueID(high: 9, low: 2)))
        var court = Court()
        court.judge.note(FaultReport(diskTroubles: [bad: .hanging]), of: 2)
        court.pass(seconds: 0)
        let conditions = [[bad], [good], [bad, good]].map { court.standings[2]?.condition(in: $0) }
        #expect(conditions == [.hanging, .healthy, .healthy])
    }
}

@Suite("What a broker concludes from its pings")
struct PeerLivenessTests {
    @Test("a peer is silent after three ticks without an answer, not counting those that came late")
    func silence() {
        var liveness = PeerLiveness()
        #expect(liveness.tick([2, 3], isLate: false) == [2, 3])
        liveness.note(.answered(), of: 3)
        #expect(liveness.tick([2, 3], isLate: false) == [3])
        for _ in 0..<10 { _ = liveness.tick([2, 3], isLate: true) }
        _ = liveness.tick([2, 3], isLate: false)
        #expect(liveness.unreachable.isEmpty && liveness.hasSuspects)
        _ = liveness.tick([2, 3], isLate: false)
        #expect(liveness.unreachable == [2] && liveness.silent == [2])
        liveness.note(.answered(), of: 2)
        #expect(liveness.unreachable.isEmpty)
    }

    @Test("a peer that has ended or has stepped down is reported, but cannot have taken over")
    func notSilent() {
        var liveness = PeerLiveness()
        for _ in 0..<4 {
            _ = liveness.tick([2, 3], isLate: false)
            liveness.note(.refused, of: 2)
            liveness.note(.answered(hasSteppedDown: true), of: 3)
        }
        #expect(liveness.unreachable == [2, 3] && liveness.silent.isEmpty)
        _ = liveness.tick([], isLate: false)
        #expect(liveness.unreachable.isEmpty)
    }

    @Test("a broker is deposed when a peer knows of its successors twice in a row")
    func deposed() {
        var liveness = PeerLiveness()
        let seen = [true, false, true, true, false].map { knows in
            _ = liveness.tick([2], isLate: false)
            liveness.note(.answered(knowsSuccessors: knows), of: 2)
            return liveness.isDeposed
        }
        #expect(seen == [false, false, false, true, false])
    }

    @Test("the word of a peer that has fallen silent deposes no longer")
    func deposedBySilentPeer() {
        var liveness = PeerLiveness()
        for _ in 0..<2 {
            _ = liveness.tick([2], isLate: false)
            liveness.note(.answered(knowsSuccessors: true), of: 2)
        }
        #expect(liveness.isDeposed)
        for _ in 0..<4 { _ = liveness.tick([2], isLate: false) }
        #expect(!liveness.isDeposed)
    }
}
