internal import Base
internal import ClusterMetadata
internal import ClusterRules
internal import RaftController
internal import RecordFormat
internal import Settings
internal import Transport

/// Demotes brokers as `DemotionJudge` decides, and gives them their leaderships back afterwards, while this
/// node is the active controller. On the first lane. It has no timer while all brokers are well.
final class BrokerDemotions {
    private let core: LaneCore
    private unowned let quorumMember: LocalQuorumMember
    private var judge = DemotionJudge()
    private var timer: TimerID?
    /// The brokers whose change is not committed yet.
    private var changing: Set<Int32> = []
    /// The brokers that are well again and still lack leaderships, with the attempts that are left.
    private var owed: [Int32: (attempts: Int, due: UInt64)] = [:]
    /// The brokers that have sent a heartbeat since this node became the active controller.
    private var seen: Set<Int32> = []

    /// An idle node fetches the metadata log only so often: every 200 ms, or 500 ms if it is Kafka's.
    private static let shortestQuiet = Duration.milliseconds(600)
    private static let reviewMilliseconds: Int64 = 250
    /// Replicas that are still catching up are waited for 5 minutes. Then the periodic check takes over.
    private static let restoreAttempts = 60
    private static let restoreMilliseconds: Int64 = 5_000

    init(_ core: LaneCore, _ quorumMember: LocalQuorumMember) {
        self.core = core
        self.quorumMember = quorumMember
    }

    private var controller: Controller { quorumMember.controller }

    /// This node is not the active controller any longer. The next time it begins with the first heartbeat.
    func end() {
        if let timer { core.lane.cancel(timer) }
        timer = nil
        judge = DemotionJudge()
        owed = [:]
        seen = []
    }

    /// A heartbeat was accepted.
    func note(_ report: FaultReport, of brokerID: Int32) {
        if seen.insert(brokerID).inserted { resumeReturn(of: brokerID) }
        if judge.note(report, of: brokerID) { return review() }
        // Fencing demotes a broker without any report, and that probation must end too.
        if controller.image.brokers[brokerID]?.standing.entries.isEmpty == false { scheduleReview() }
    }

    /// The previous controller may have ended the broker's demotion, and failed before the leaders returned.
    private func resumeReturn(of id: Int32) {
        guard let standing = controller.image.brokers[id]?.standing, standing.entries.isEmpty,
            standing.remembersFault(now: Timestamp(core.lane.timeSource.wallClockMilliseconds()))
        else { return }
        restoreLeaders(of: id, attempts: Self.restoreAttempts)
    }

    private func review() {
        guard controller.isActive else { return }
        // Brokers notice the same silence at most one ping apart. Two pings leave time for their heartbeats.
        let patience = Duration.milliseconds(PeerWatch.tickMilliseconds(core.settings) ?? 500) * 2
        let heard = controller.nodesHeard(within: max(patience, Self.shortestQuiet))
        let active = controller.image.brokers.sorted.filter(\.isActive)
        let verdicts = judge.review(
            active.map { .init(id: $0.id, isQuiet: !heard.contains($0.id), standing: $0.standing) },
            now: core.monotonicTime, patience: patience,
            probation: .milliseconds(core.settings[BrokerSettings.probationMilliseconds]))
        for verdict in verdicts { carryOut(verdict) }
        for (id, debt) in owed.sorted(by: { $0.key < $1.key }) where debt.due <= core.lane.now {
            restoreLeaders(of: id, attempts: debt.attempts)
        }
        if judge.hasReports || !owed.isEmpty || active.contains(where: { !$0.standing.entries.isEmpty }) {
            scheduleReview()
        }
    }

    private func scheduleReview() {
        guard timer == nil, controller.isActive else { return }
        timer = core.lane.schedule(afterMilliseconds: Self.reviewMilliseconds) { [weak self] in
            self?.timer = nil
            self?.review()
        }
    }

    private func carryOut(_ verdict: DemotionJudge.Verdict) {
        let id = verdict.brokerID
        guard let broker = controller.image.brokers[id], changing.insert(id).inserted else { return }
        let accusers = judge.accusers(of: id)
        let command = DemoteBroker(brokerID: id, brokerEpoch: broker.epoch, entries: verdict.entries)
        controller.submit(command) { [weak self] result in
            guard let self else { return }
            changing.remove(id)
            guard case .success(let movedCount) = result else { return }
            let before = broker.standing.entries
            for entry in verdict.entries where entry.phase == .faulty && !before.contains(entry) {
                logDemotion(of: id, entry.demotion, accusers: accusers, movedCount: movedCount)
            }
            let left = verdict.entries.map(\.directory)
            guard before.contains(where: { !left.contains($0.directory) }) else { return }
            core.logger.log(.info, "demotion ended", [LogField("broker", id)])
            restoreLeaders(of: id, attempts: Self.restoreAttempts)
        }
    }

    private func logDemotion(of id: Int32, _ demotion: Demotion, accusers: [Int32], movedCount: Int) {
        let reason =
            switch demotion {
            case .unreachable where accusers.isEmpty: "it cannot reach other brokers"
            case .unreachable: "brokers \(accusers) cannot reach it"
            case .disk(let directory, let trouble): "its log directory \(directory) is \(trouble)"
            }
        core.logger.log(
            .warn, "broker demoted",
            [
                LogField("broker", id), LogField("reason", reason), LogField("leadersMoved", movedCount),
                LogField("faults", controller.image.brokers[id]?.standing.faultCount ?? 1),
            ])
    }

    private func restoreLeaders(of id: Int32, attempts: Int) {
        owed[id] = nil
        guard core.settings[BrokerSettings.autoLeaderRebalance] else { return }
        controller.submit(BalanceLeaders(restoring: id)) { [weak self] result in
            guard let self, case .success(let outcome) = result else { return }
            if outcome.count > 0 {
                core.logger.log(
                    .info, "leaders moved back",
                    [LogField("broker", id), LogField("partitions", outcome.count)])
            }
            // Each command changes at least one partition, so this ends.
            if outcome.hasMore { return restoreLeaders(of: id, attempts: attempts) }
            guard outcome.waitingCount > 0, attempts > 1 else { return }
            owed[id] = (attempts - 1, core.lane.moment(afterMilliseconds: Self.restoreMilliseconds))
            scheduleReview()
        }
    }
}
