internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import Mirror
internal import NodeLinks
internal import RaftController
internal import RecordFormat
internal import Security
internal import Settings
internal import Transport

/// Has the topics, partition counts, settings and ACLs of a mirror follow its source; see `TopicPlan`.
final class TopicFollower {
    let source: SourceCluster
    private let target: TargetCluster
    private(set) var problems: [String] = []
    private(set) var notes: [String] = []
    /// The start of the last round that found nothing to do.
    private(set) var completeTime: Duration?
    /// A source without an authorizer is not asked for ACLs before this time, because it logs each refusal.
    private var nextRulesTime = Duration.zero
    /// The share groups and streams groups whose settings follow.
    private var configured: NameSet = []
    private var rollback = RollbackWatch()
    /// The source's metadata offsets in the responses of this round.
    private var sourceOffsets: [Offset] = []
    private(set) lazy var loop = MirrorLoop(target.core.lane) { [unowned self] in compare($0) }

    /// After so many updates there is a pause, in which those of operators get through.
    private static let updatesPerRound = 100
    private static let problemLimit = 10
    private static let rulesPause = Duration.seconds(300)
    /// One broker of the source may be down.
    private static let attemptCount = 2
    static var allRules: DescribeACLsRequest {
        let all = AccessControlCode.any
        return DescribeACLsRequest(
            resourceTypeFilter: all, resourceNameFilter: nil, patternTypeFilter: all, principalFilter: nil,
            hostFilter: nil, operation: all, permissionType: all)
    }

    init(_ mirror: MirrorImage, _ target: TargetCluster) {
        self.target = target
        source = SourceCluster(mirror, target.broker)
    }

    func end() {
        loop.end()
        source.close()
    }

    /// Takes the groups that the source has listed. A group with a promoted topic belongs to this cluster.
    /// - Parameter areAll: whether other groups are deleted.
    func takeGroups(_ groups: [SourceGroup], _ view: MirrorView, areAll: Bool) {
        let names = groups.filter { group in
            let topics = (group.settingTopics ?? []).compactMap { view[$0] }
            return !topics.isEmpty && topics.allSatisfy(\.stage.follows)
        }.map(\.name)
        if !names.allSatisfy(configured.contains) { loop.wake() }
        configured = areAll ? NameSet(names) : configured.subtracting(groups.map(\.name)).union(names)
    }

    private func refusal(ofGroupSetting name: String, _ value: String) -> String? {
        do { try GroupSetting.check([name: value], broker: target.core.settings) } catch {
            // A conflict depends on the other settings, so the controller decides it.
            if case .invalid = error { return "\(error)" }
        }
        return nil
    }

    private func compare(_ finish: @escaping MirrorLoop.Finish) {
        let start = target.core.monotonicTime
        sourceOffsets = []
        source.describe(nil, attempts: Self.attemptCount) { [self] result in
            guard let view = target.view else { return finish(nil) }
            let settings = target.core.settings
            let pause =
                view.isDraining
                ? Int64(settings[BrokerSettings.mirrorOffsetsMilliseconds])
                : view.stretched(settings[BrokerSettings.mirrorMetadataMilliseconds])
            planTopics(view, result) { [self] plan in
                var plan = plan
                takeNotes(plan.notes)
                guard
                    let updates = rollback.admit(
                        &plan, offsets: sourceOffsets, now: start,
                        patience: .milliseconds(source.timeoutMilliseconds))
                else {
                    source.askAnotherBroker()
                    return finish(pause)
                }
                if updates.isEmpty, plan.problems.isEmpty { completeTime = start }
                send(updates[...], revision: view.mirror.revision, left: Self.updatesPerRound, plan.problems)
                { finish(pause) }
            }
        }
    }

    private func takeNotes(_ new: [String]) {
        for note in new where note.hasPrefix(TopicPlan.warningPrefix) && !notes.contains(note) {
            target.core.logger.log(
                .warn, "a mirror's copy is less protected than its source",
                [LogField("mirror", target.name), LogField("reason", note)])
        }
        notes = new
    }

    /// Asks with tagged fields, or without them if the source has only the versions before `flexible`.
    private func ask<Request: RequestMessage>(
        _ plain: Request, tagged: Request, flexible: ClosedRange<Int16>,
        _ done: @escaping SourceCluster.Completion<Answer<Request.Response>>
    ) {
        source.ask(tagged, flexible, of: nil) { [self] result in
            guard case .failure(let failure) = result, failure.code == .unsupportedVersion else {
                return done(result)
            }
            source.ask(plain, 1...flexible.lowerBound - 1, of: nil, done)
        }
    }

    private func noteOffset(_ fields: [UnknownTaggedField]) {
        if let offset = MetadataOffsetField.read(fields) { sourceOffsets.append(offset) }
    }

    /// Kafka reports values that this cluster's controller would refuse.
    private static func normalized(_ response: DescribeConfigsResponse) -> DescribeConfigsResponse {
        var response = response
        for (place, result) in response.results.enumerated() {
            for (index, setting) in result.configs.enumerated() {
                response.results[place].configs[index].value = setting.value.map {
                    SettingTable.normalized(setting.name, $0, .topic)
                }
            }
        }
        return response
    }

    private func planTopics(
        _ view: MirrorView, _ result: Result<SourceView, MirrorFailure>, _ done: @escaping (TopicPlan) -> Void
    ) {
        var plan = TopicPlan(view)
        if case .failure(let failure) = result { plan.problems = [failure.description] }
        guard case .success(let found) = result else { return done(plan) }
        let resources = TopicPlan.topics(of: view, found).map {
            DescribeConfigsRequest.DescribeConfigsResource(
                resourceType: ConfigurationResourceType.topic.rawValue, resourceName: $0,
                configurationKeys: TopicPlan.followedSettings(of: $0, view))
        }
        let groups = configured.sorted().filter(view.mirror.groupFilter.includes).map {
            DescribeConfigsRequest.DescribeConfigsResource(
                resourceType: ConfigurationResourceType.group.rawValue, resourceName: $0,
                configurationKeys: nil)
        }
        let request = DescribeConfigsRequest(resources: resources + groups)
        var tagged = request
        tagged.unknownTaggedFields = [AskingClusterField.make(text: target.core.clusterID)]
        ask(request, tagged: tagged, flexible: 4...4) { [self] result in
            if case .failure(let failure) = result, failure.code != .unsupportedVersion {
                plan.problems = [failure.description]
                return done(plan)
            }
            let defaults = TopicSettingValues(broker: target.core.settings, own: [:], replicationFactor: 1)
            let settings = try? result.get().body
            noteOffset(settings?.unknownTaggedFields ?? [])
            plan.addTopics(
                found, settings.map(Self.normalized), target.core.metadata,
                now: Timestamp(target.core.lane.timeSource.wallClockMilliseconds()), defaults: defaults.text)
            if let settings {
                plan.addGroupSettings(
                    settings, known: (GroupSetting.ofShareGroups + GroupSetting.ofStreamsGroups).map(\.name),
                    target.core.metadata,
                    refusal: refusal)
            }
            let isDue = target.core.monotonicTime >= nextRulesTime || view.isDraining || !plan.updates.isEmpty
            if view.mirror[.acls] == "false" || !isDue { done(plan) } else { planRules(plan, found, done) }
        }
    }

    static let missingAuthorizer =
        "the source has ACLs, but this cluster enforces none; set \(BrokerSettings.authorizer.name), "
        + "or use --acls false"

    /// Why this cluster allows more than the copied ACLs do.
    private var openness: String? {
        guard target.broker.accessPolicy?.allowsEveryoneWithoutEntries == true else { return nil }
        return "topics and groups without ACLs are open to all users here, because of "
            + BrokerSettings.allowsEveryoneWithoutEntries.name
    }

    private func planRules(_ topics: TopicPlan, _ found: SourceView, _ done: @escaping (TopicPlan) -> Void) {
        let request = Self.allRules
        var tagged = request
        tagged.unknownTaggedFields = [
            AskingClusterField.make(text: target.core.clusterID),
            MirroredTopicsField.make(text: topics.topicNames.joined(separator: ",")),
        ]
        ask(request, tagged: tagged, flexible: 2...3) { [self] result in
            var plan = topics
            switch result.map(\.body) {
            case .success(let rules) where rules.errorCode == .none:
                noteOffset(rules.unknownTaggedFields)
                if target.broker.accessPolicy == nil, plan.lacksRules(rules, target.core.metadata) {
                    plan.holdNewTopics(because: Self.missingAuthorizer)
                    break
                }
                plan.addRules(rules, found, target.core.metadata)
                if let openness { plan.notes.append(TopicPlan.warningPrefix + openness) }
            case .success(let rules) where rules.errorCode == .securityDisabled:
                nextRulesTime = target.core.monotonicTime + Self.rulesPause
            case .success(let rules):
                plan.problems.append(
                    "the source hides its ACLs (\(rules.errorCode.name)); allow that, or use --acls false"
                )
            case .failure(let failure) where failure.code != .unsupportedVersion:
                plan.problems.append(failure.description)
            default: break
            }
            done(plan)
        }
    }

    private func send(
        _ updates: ArraySlice<UpdateMirrorRequest>, revision: Int64, left: Int, _ found: [String],
        _ done: @escaping () -> Void
    ) {
        guard var update = updates.first, left > 0 else {
            for problem in found.prefix(Self.problemLimit) where problems.isEmpty {
                target.core.logger.log(
                    .warn, "mirror cannot follow its source",
                    [LogField("mirror", target.name), LogField("reason", problem)])
            }
            problems = found.prefix(Self.problemLimit).map { MirrorFailure($0).description }
            return done()
        }
        update.revision = revision
        let subject =
            update.topics.first.map { "topic \($0.name)" } ?? update.groups.first.map { "group \($0.name)" }
            ?? "ACLs"
        target.update(update) { [self] result in
            // In a turn of its own, because refusals can come at once and would fill the stack.
            target.core.lane.schedule(afterMilliseconds: 0) { [self] in
                switch result {
                case .success(let next):
                    send(updates.dropFirst(), revision: next, left: left - 1, found, done)
                case .failure(let refusal)
                where refusal.code == .invalidUpdateVersion || refusal.isAboutLeadership: done()
                case .failure(let refusal):
                    send(
                        updates.dropFirst(), revision: revision, left: left,
                        found + ["\(subject): \(refusal.message)"], done)
                }
            }
        }
    }
}
