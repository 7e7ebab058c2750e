internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import ClusterRules
internal import KafkaProtocol
internal import Mirror
internal import NodeLinks
internal import RecordFormat
internal import Settings
internal import Transport

/// Has the committed offsets of groups follow the source; see `GroupOffsetPlan`. A promotion is decided at
/// the end of its rounds, so that no offset is older than the decision.
final class GroupFollower {
    private let source: SourceCluster
    private let target: TargetCluster
    private let topics: TopicFollower
    private var plan = GroupOffsetPlan()
    /// Renewed only when there is something to commit.
    private var reports = MirrorReports()
    private var trouble: (reason: String, since: Duration)?
    private(set) var promotion = PromotionWatch()
    private(set) var notes: [String] = []
    private(set) var groupCount = 0
    /// The start of the last round without an error.
    private(set) var completeTime: Duration?
    private(set) lazy var loop = MirrorLoop(target.core.lane) { [unowned self] in compare($0) }

    /// The source's brokers, as the last round has found them.
    private var brokers: [Int32] = []
    /// Not asked again until their answers are copied, so that no older offset replaces a newer one.
    private var unfinished: Set<Question> = []
    private var isEnded = false

    private enum Question: Hashable, Comparable {
        case metadata
        case groups(at: Int32)
    }

    /// What one round has found so far.
    private final class Round {
        let view: MirrorView
        let start: Duration
        var source: SourceView?
        var groups: [SourceGroup] = []
        /// How many of them are copied, and the questions whose answers are not.
        var copiedCount = 0
        var answered: [Question] = []
        var streamsGroups: NameSet = []
        /// The next round has not waited for this one.
        var isOvertaken = false
        /// The groups with offsets in the mirror's topics, and those of them that have other offsets here.
        var groupCount = 0
        var differing: [String] = []
        var failure: String?
        /// What groups keep a promotion waiting for.
        var blockers: [String] = []

        init(_ view: MirrorView, start: Duration) {
            self.view = view
            self.start = start
        }
    }

    private static let groupsPerRequest = 500
    /// The versions of OffsetFetch that take several groups, and name topics.
    private static let batchVersions: ClosedRange<Int16> = 8...9

    init(_ mirror: MirrorImage, _ target: TargetCluster, _ topics: TopicFollower) {
        self.target = target
        self.topics = topics
        source = SourceCluster(mirror, target.broker)
    }

    func end() {
        isEnded = true
        loop.end()
        source.close()
    }

    /// A coordinator that moves is no problem.
    var lastingProblems: [String] {
        guard let trouble,
            (target.core.monotonicTime - trouble.since).wholeMilliseconds >= source.timeoutMilliseconds
        else { return [] }
        return [trouble.reason]
    }

    private func compare(_ finish: @escaping MirrorLoop.Finish) {
        guard let view = target.view, view.isDraining || !view.mirror.groupFilter.isEmpty else {
            (trouble, groupCount, notes) = (nil, 0, [])
            return finish(nil)
        }
        let round = Round(view, start: target.core.monotonicTime)
        let pause = Int64(target.core.settings[BrokerSettings.mirrorOffsetsMilliseconds])
        let questions = Set(wantedQuestions(view)).subtracting(unfinished)
        unfinished.formUnion(questions)
        // The offsets of the other brokers do not wait for one that is silent.
        let timer = target.core.lane.schedule(afterMilliseconds: pause) { [self] in
            if isEnded || view.isDraining { return }
            round.isOvertaken = true
            copyAnswers(round) { finish(0) }
        }
        forAll(questions.sorted()) { question, done in
            ask(question, round) { [self] in
                round.answered.append(question)
                if round.isOvertaken { copyAnswers(round, done) } else { done() }
            }
        } then: { [self] in
            target.core.lane.cancel(timer)
            copyAnswers(round) { [self] in
                let isWhole = questions.isSuperset(of: wantedQuestions(view))
                if isWhole || round.failure != nil { noteOutcome(round) }
                if round.isOvertaken { return }
                if !isWhole { round.blockers.append("all brokers of the source have to tell their groups") }
                watchPromotion(round) { finish(pause) }
            }
        }
    }

    private func wantedQuestions(_ view: MirrorView) -> [Question] {
        [.metadata] + (view.mirror.groupFilter.isEmpty ? [] : brokers.map(Question.groups))
    }

    private func ask(_ question: Question, _ round: Round, _ done: @escaping () -> Void) {
        if case .groups(let node) = question { return readGroups(at: node, round, done) }
        source.describe(round.view.drainingTopics.map(\.name)) { [self] result in
            if case .failure(let failure) = result { round.failure = failure.description }
            round.source = try? result.get()
            brokers = round.source?.brokers.map(\.nodeID) ?? []
            done()
        }
    }

    /// A broker lists the groups that it coordinates.
    private func readGroups(at node: Int32, _ round: Round, _ done: @escaping () -> Void) {
        source.ask(ListGroupsRequest(), 0...4, of: node) { [self] result in
            if case .failure(let failure) = result { round.failure = failure.description }
            guard let list = try? result.get().body else { return done() }
            if list.errorCode != .none {
                round.failure = "the source does not list its groups (\(list.errorCode.name))"
            }
            let chosen = list.groups.filter { round.view.mirror.groupFilter.includes($0.groupID) }
            let names = chosen.filter { $0.protocolType != "share" }.map(\.groupID)
            let queues = chosen.filter { $0.protocolType == "share" }.map(\.groupID)
            round.streamsGroups.formUnion(
                chosen.filter { $0.protocolType == streamsGroupType }.map(\.groupID))
            let isBatched = source.supports(.offsetFetch, Self.batchVersions, at: node)
            let count = isBatched ? Self.groupsPerRequest : 1
            forAll(
                Array(stride(from: 0, to: names.count, by: count)),
                { first, finish in
                    readOffsets(
                        Array(names[first...].prefix(count)), at: node, isBatched: isBatched, round, finish)
                }, then: { [self] in readQueues(queues[...], at: node, round, done) })
        }
    }

    private func readQueues(
        _ names: ArraySlice<String>, at node: Int32, _ round: Round, _ done: @escaping () -> Void
    ) {
        if names.isEmpty { return done() }
        let request = DescribeShareGroupOffsetsRequest(
            groups: names.prefix(Self.groupsPerRequest).map { .init(groupID: $0, topics: nil) })
        source.ask(request, 0...1, of: node) { [self] result in
            switch result {
            case .failure(let failure): round.failure = failure.description
            case .success(let answer): round.groups += SourceGroup.all(in: answer.body)
            }
            readQueues(names.dropFirst(Self.groupsPerRequest), at: node, round, done)
        }
    }

    private func readOffsets(
        _ names: [String], at node: Int32, isBatched: Bool, _ round: Round, _ done: @escaping () -> Void
    ) {
        var request = OffsetFetchRequest()
        if isBatched {
            request.groups = names.map { .init(groupID: $0, topics: nil) }
        } else {
            (request.groupID, request.topics) = (names[0], nil)
        }
        // A promotion waits for offsets whose transactions are still being completed.
        request.requireStable = round.view.isDraining && source.supports(.offsetFetch, 7...9, at: node)
        source.ask(request, isBatched ? Self.batchVersions : 2...7, of: node) { result in
            switch result {
            case .failure(let failure): round.failure = failure.description
            case .success(let answer):
                for var group in SourceGroup.all(in: answer.body, single: isBatched ? nil : names[0]) {
                    group.isStreamsGroup = round.streamsGroups.contains(group.name)
                    round.groups.append(group)
                }
            }
            done()
        }
    }

    private func copyAnswers(_ round: Round, _ done: @escaping () -> Void) {
        let groups = Array(round.groups[round.copiedCount...])
        round.copiedCount = round.groups.count
        topics.takeGroups(groups, round.view, areAll: false)
        let answered = exchange(&round.answered, with: [])
        copyOffsets(groups, round) { [self] in
            unfinished.subtract(answered)
            done()
        }
    }

    private func copyOffsets(
        _ groups: [SourceGroup], _ round: Round, hasNewReports: Bool = false, _ done: @escaping () -> Void
    ) {
        // Most rounds change nothing. A plan with the old reports shows that without asking the other
        // brokers.
        let planned = plan.round(groups, round.view, reports, now: round.start)
        if !hasNewReports, planned.needsReports || round.view.isDraining {
            return target.gatherReports { [self] in
                reports = $0
                copyOffsets(groups, round, hasNewReports: true, done)
            }
        }
        if let problem = planned.problem { round.failure = problem }
        round.groupCount += planned.groupCount
        target.commit(planned.commits) { [self] codes in
            takeCommits(planned, codes, round)
            done()
        }
    }

    private func takeCommits(_ planned: GroupOffsetPlan.Round, _ codes: [ErrorCode], _ round: Round) {
        var differing: [MirrorProgressRequest.Group] = []
        for (group, code) in zip(planned.commits, codes) {
            switch code {
            case .none: plan.noteCommitted(group, now: round.start)
            case .offsetOutOfRange:
                plan.noteCommitted(group, now: nil)
                differing.append(group)
            case .unknownMemberID, .illegalGeneration, .rebalanceInProgress, .nonEmptyGroup:
                differing.append(group)
            case .groupIDNotFound:
                round.failure =
                    "group \(group.groupID) is of another type here; delete it, or use --exclude-group"
            case .unsupportedVersion:
                round.failure =
                    "share group \(group.groupID) needs dmq cluster features --set share.version=1 here"
            default:
                round.failure = "the offsets of group \(group.groupID) are not committed here (\(code.name))"
            }
        }
        round.differing += differing.map(\.groupID)
        let draining = NameSet(round.view.drainingTopics.map(\.name))
        let open = differing.filter { group in group.commits.contains { draining.contains($0.topic) } }
        round.blockers =
            open.isEmpty
            ? Self.naming(planned.moving, "groups still commit at the source")
            : Self.naming(
                open.map(\.groupID),
                "groups have other offsets here; stop their members and delete those offsets, "
                    + "or keep them with dmq mirror alter --exclude-group")
    }

    private static func naming(_ groups: [String], _ text: String) -> [String] {
        groups.isEmpty ? [] : [MirrorFailure("\(text): \(shortList(groups, limit: 5))").description]
    }

    private static func repetitions(_ round: Round) -> [String] {
        let topics = NameSet(round.view.topics.filter(\.stage.follows).map(\.name))
        let queues = round.groups.filter {
            $0.finishedAhead > 0 && $0.sharedTopics?.contains(where: topics.contains) == true
        }
        return naming(
            queues.map { "\($0.name) (up to \($0.finishedAhead))" },
            "\(TopicPlan.warningPrefix)finished jobs behind an unfinished one would run again here")
    }

    private func noteOutcome(_ round: Round) {
        guard let failure = round.failure else {
            (trouble, completeTime, groupCount) = (nil, round.start, round.groupCount)
            notes = Self.naming(round.differing, "groups that read in this cluster keep their own offsets")
            notes += Self.repetitions(round)
            topics.takeGroups(round.groups, round.view, areAll: true)
            return plan.keep(round.groups)
        }
        trouble = (MirrorFailure(failure).description, trouble?.since ?? round.start)
        source.askAnotherBroker()
    }

    private func watchPromotion(_ round: Round, _ done: @escaping () -> Void) {
        var reasons = topics.problems
        if let trouble, !reasons.contains(trouble.reason) { reasons.append(trouble.reason) }
        reasons += round.blockers
        guard round.view.isDraining, reasons.isEmpty, let found = round.source else {
            promotion.block(round.view.isDraining ? reasons : [])
            return done()
        }
        let partitions = round.view.drainingTopics.flatMap(\.partitions)
        source.listOffsets(.latest, of: partitions, found) { [self] ends in
            if ends.count < partitions.count { source.askAnotherBroker() }
            let update = promotion.observe(
                round.view, reports, sourceEnds: ends, topicsTime: topics.completeTime,
                now: target.core.monotonicTime,
                quietTime: .milliseconds(target.core.settings[BrokerSettings.mirrorQuietMilliseconds]))
            guard let update else { return done() }
            target.update(update) { _ in done() }
        }
    }
}
