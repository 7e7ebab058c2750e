import Base
@_spi(Canaries) import RaftConsensus
import SimulationSeeds
import Testing

/// Rafts that are broken on purpose. A simulator that does not notice would not notice a mistake either.
@Suite struct CanaryTests {
    /// How many seeds of its weather each one has, in every test run.
    static let seedCount = 150

    /// The weather in which a rule is missed soonest.
    private func weather(_ rule: SafetyRule) -> RaftSimulation.Weather {
        switch rule {
        case .promiseBeforeMessage, .votersFollowTheLog, .diskIdentity: .brokenPromises
        case .oneVotePerEpoch, .upToDateCandidate: .shortReigns
        case .voteOfItsEpoch, .oneVoterChange, .committedBeforeVoterChange: .newVoters
        case .fetchFromSyncedEnd, .countSyncedEnd, .syncedMeansThisRecord, .commitOwnEpoch, .divergenceCheck,
            .answerOnce:
            .mixed
        }
    }

    private func weather(_ defect: ShellDefect) -> RaftSimulation.Weather {
        switch defect {
        case .promiseNotSynced, .promiseOverwritten: .brokenPromises
        case .logNotSynced, .truncationForgotten: .mixed
        }
    }

    /// A part of the violation that ignoring the rule must cause.
    private func symptom(_ rule: SafetyRule) -> String {
        switch rule {
        case .oneVotePerEpoch: "both lead epoch"
        case .upToDateCandidate, .diskIdentity, .oneVoterChange: "without what was committed"
        case .promiseBeforeMessage, .voteOfItsEpoch: "votes of"
        case .fetchFromSyncedEnd, .countSyncedEnd, .syncedMeansThisRecord: "which is on"
        case .commitOwnEpoch: "by leading"
        case .divergenceCheck: "has another log"
        case .answerOnce: "below the high watermark"
        case .committedBeforeVoterChange: "changes voters"
        case .votersFollowTheLog: "takes its log to end"
        }
    }

    private func symptom(_ defect: ShellDefect) -> String {
        switch defect {
        case .promiseNotSynced: "votes of"
        case .promiseOverwritten: "has promised"
        case .logNotSynced: "which is on"
        case .truncationForgotten: "has another log"
        }
    }

    private func seeds(of weather: RaftSimulation.Weather) -> [UInt64] {
        let weathers = RaftSimulation.Weather.allCases
        let first = weathers.firstIndex(of: weather) ?? 0
        return (0..<Self.seedCount).map { UInt64(first + $0 * weathers.count) }
    }

    @Test("a node that ignores a rule of safety is caught", arguments: SafetyRule.allCases)
    func rules(_ rule: SafetyRule) {
        let miss = Seeds.miss(symptom(rule), in: seeds(of: weather(rule))) {
            RaftSimulation(seed: $0, ignoring: rule).run()?.description
        }
        #expect(miss == nil)
    }

    @Test("a shell that does not do what it says is caught", arguments: ShellDefect.allCases)
    func shells(_ defect: ShellDefect) {
        let miss = Seeds.miss(symptom(defect), in: seeds(of: weather(defect))) {
            RaftSimulation(seed: $0, defect: defect).run()?.description
        }
        #expect(miss == nil)
    }
}
