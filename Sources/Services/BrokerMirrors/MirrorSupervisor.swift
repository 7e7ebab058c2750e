internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import Mirror
internal import RaftController
internal import RecordFormat
internal import Settings
internal import Transport

/// Does what a mirror needs once in the cluster: moves its topics through their stages, and has topics and
/// groups follow the source. It stores nothing itself, so another broker can take over at any time.
final class MirrorSupervisor {
    private let target: TargetCluster
    private var followers: (topics: TopicFollower, groups: GroupFollower)?
    private var refusal: String?
    private lazy var loop = MirrorLoop(target.core.lane) { [unowned self] in advance($0) }

    /// How often the leaders are asked while a topic is in a passing stage.
    private static let passingMilliseconds: Int64 = 100

    init(_ name: String, _ broker: BrokerLane) { target = TargetCluster(name: name, broker: broker) }

    /// The mirror or the brokers have changed.
    func takeDefinition(_ mirror: MirrorImage) {
        let follows = mirror.phase == .following || mirror.phase == .promoting
        if !follows || followers?.topics.source.serves(mirror) == false { endFollowers() }
        if follows, followers == nil {
            let topics = TopicFollower(mirror, target)
            followers = (topics, GroupFollower(mirror, target, topics))
        }
        followers?.topics.loop.wake(afterMilliseconds: Self.passingMilliseconds)
        followers?.groups.loop.wake(afterMilliseconds: Self.passingMilliseconds)
        loop.wake(afterMilliseconds: Self.passingMilliseconds)
    }

    func end() {
        loop.end()
        endFollowers()
    }

    private func endFollowers() {
        followers?.topics.end()
        followers?.groups.end()
        followers = nil
    }

    private func advance(_ finish: @escaping MirrorLoop.Finish) {
        guard let view = target.view else { return finish(nil) }
        let core = target.core
        let isPassing = view.topics.contains(where: \.stage.isPassing)
        let pause =
            isPassing
            ? Self.passingMilliseconds
            : view.stretched(core.settings[BrokerSettings.mirrorMetadataMilliseconds])
        target.gatherReports { [self] reports in
            refusal = nil
            guard
                let update = view.nextSteps(
                    reports, now: Timestamp(core.lane.timeSource.wallClockMilliseconds()))
            else {
                return finish(pause)
            }
            target.update(update) { [self] result in
                if case .failure(let error) = result, error.code != .invalidUpdateVersion {
                    refusal = error.message
                }
                finish(pause)
            }
        }
    }

    func report() -> MirrorProgressResponse {
        var report = MirrorProgressResponse(supervises: true)
        if let (topics, groups) = followers {
            report.groupCount = Int32(clamping: groups.groupCount)
            report.groupLagMilliseconds =
                groups.completeTime.map { (target.core.monotonicTime - $0).wholeMilliseconds } ?? -1
            report.problems =
                topics.problems + groups.lastingProblems.filter { !topics.problems.contains($0) }
            report.blockers = groups.promotion.blockers
            report.notes = topics.notes + groups.notes
        }
        if let refusal { report.problems.append(refusal) }
        return report
    }
}
