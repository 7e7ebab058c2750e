internal import Base
internal import BrokerCoordinators
internal import BrokerCore
internal import ClusterMetadata
internal import Coordinators
internal import KafkaProtocol
internal import Mirror
internal import NodeLinks
internal import RaftController
internal import RecordFormat
internal import Settings
internal import Transport

/// What a mirror asks of its own cluster: of the controller, the leaders and the group coordinators.
struct TargetCluster {
    let name: String
    unowned let broker: BrokerLane

    /// Health asks too, and must not wait long for a broker that is silent.
    private static let reportMilliseconds: Int64 = 1_500

    var core: LaneCore { broker.core }
    /// Nil once the mirror is deleted.
    var view: MirrorView? { broker.service(MirrorService.self).view(name) }

    /// - Parameter done: gets the new revision.
    func update(_ update: UpdateMirrorRequest, _ done: @escaping (Result<Int64, CommandRefusal>) -> Void) {
        // Called on this lane.
        nonisolated(unsafe) let done = done
        broker.controller.send(UpdateMirror(update), on: core.lane) { done($0) }
    }

    func gatherReports(_ done: @escaping (MirrorReports) -> Void) {
        var reports = MirrorReports()
        forAll(core.metadata.brokers.unfenced.map(\.id)) { id, finish in
            ask(MirrorProgressRequest(name: name), of: id) { result in
                if case .success(let report) = result, report.errorCode == .none {
                    reports.add(report, of: id)
                }
                if case .failure(.unsupportedAPI) = result { reports.outdatedBrokers.append(id) }
                finish()
            }
        } then: {
            done(reports)
        }
    }

    /// Sends offsets to the coordinators of their groups.
    /// - Parameter done: gets the error codes in the order of the groups.
    func commit(_ groups: [MirrorProgressRequest.Group], _ done: @escaping ([ErrorCode]) -> Void) {
        var codes = [ErrorCode](repeating: .coordinatorNotAvailable, count: groups.count)
        let topic = InternalTopic.consumerOffsets.name
        if core.metadata.topics[topic] == nil, !groups.isEmpty {
            broker.controller.send(CreateTopics(topics: [InternalTopics.new(topic, core)]), on: core.lane) {
                _ in
            }
        }
        let byBroker = Dictionary(grouping: groups.indices) { index -> Int32 in
            core.coordinatorPartition(of: groups[index].groupID, topic: topic).flatMap(core.image(of:))?
                .leader ?? -1
        }
        forAll(byBroker.sorted { $0.key < $1.key }) { entry, finish in
            ask(MirrorProgressRequest(name: name, groups: entry.value.map { groups[$0] }), of: entry.key) {
                result in
                for (index, group) in zip(entry.value, (try? result.get())?.groups ?? []) {
                    codes[index] = group.errorCode
                }
                finish()
            }
        } then: {
            done(codes)
        }
    }

    private func ask(
        _ request: MirrorProgressRequest, of id: Int32,
        _ done: @escaping (Result<MirrorProgressResponse, LinkError>) -> Void
    ) {
        if id == core.nodeID { return answer(request) { done(.success($0)) } }
        guard let peer = core.peer(id), !core.peerView.silentPeers.contains(id) else {
            return done(.failure(.closed))
        }
        let isReport = request.groups.isEmpty
        core.peers.ask(
            request, of: id, at: peer.address, isReport ? .mirrorReports : .mirrorCommits,
            milliseconds: isReport ? Self.reportMilliseconds : PeerLinks.answerMilliseconds
        ) { done($0.map(\.body)) }
    }

    // MARK: This broker's answers

    func answer(_ request: MirrorProgressRequest, _ done: @escaping (MirrorProgressResponse) -> Void) {
        if request.groups.isEmpty { return report(done) }
        let gathering = GatheredAnswers<ErrorCode>(count: request.groups.count) { codes in
            done(MirrorProgressResponse(groups: codes.map { .init(errorCode: $0) }))
        }
        for (number, group) in request.groups.enumerated() {
            commitHere(group) { gathering.recordAnswer($0, number) }
        }
    }

    private func report(_ done: @escaping (MirrorProgressResponse) -> Void) {
        broker.gatherFromAll { [name] lane in
            lane.service(MirrorService.self).report(name)
        } done: { reports in
            var whole = reports.first ?? MirrorProgressResponse()
            whole.topics = reports.flatMap(\.topics)
            whole.revision = reports.map(\.revision).min() ?? -1
            done(whole)
        }
    }

    /// Commits as a tool does, which the coordinator refuses while the group has members.
    private func commitHere(_ group: MirrorProgressRequest.Group, _ done: @escaping (ErrorCode) -> Void) {
        if group.isShared {
            guard let queues = broker.hooks.queues else { return done(.unsupportedVersion) }
            return queues.storeMirrored(group, done)
        }
        let client = GroupClient(broker: broker)
        var question = OffsetFetchRequest.OffsetFetchRequestGroup(groupID: group.groupID, topics: nil)
        question.unknownTaggedFields = [CommitTime.question]
        client.ask(group.groupID, .fetch(question, requireStable: false)) { answer in
            guard case .fetch(let present) = answer, present.errorCode == .none,
                let (request, outcome) = commitRequest(group, present)
            else {
                return done(.coordinatorNotAvailable)
            }
            if request.topics.isEmpty { return done(outcome) }
            var caller = GroupCaller(clientID: "dmq-mirror-\(name)", clientHost: "", version: 8)
            caller.isMirror = true
            client.ask(group.groupID, .commit(request, caller)) { answer in
                guard case .commit(let response) = answer else { return done(.unknownServerError) }
                done(response.errorCodes.first { $0 != .none } ?? outcome)
            }
        }
    }

    /// The offsets have no leader epochs, because those of the source mean nothing here.
    /// - Returns: nil if a topic does not follow, as for a request that arrives after the promotion.
    private func commitRequest(
        _ group: MirrorProgressRequest.Group, _ present: OffsetFetchResponse.OffsetFetchResponseGroup
    ) -> (OffsetCommitRequest, outcome: ErrorCode)? {
        var known: [TopicPartition: OffsetFetchResponse.OffsetFetchResponsePartitions] = [:]
        for topic in present.topics {
            for part in topic.partitions {
                known[TopicPartition(topic: topic.name, partition: part.partitionIndex)] = part
            }
        }
        var request = OffsetCommitRequest(groupID: group.groupID)
        var outcome = ErrorCode.none
        let now = core.lane.timeSource.wallClockMilliseconds()
        for commit in group.commits {
            guard let topic = core.metadata.mirrors.topics[commit.topicID], topic.stage.follows else {
                return nil
            }
            if let old = known[TopicPartition(topic: commit.topic, partition: commit.partitionIndex)] {
                if commit.isStored(as: old, followingSince: topic.sinceMilliseconds, now: now) { continue }
                guard commit.replaces(old, followingSince: topic.sinceMilliseconds) else {
                    outcome = .offsetOutOfRange
                    continue
                }
            }
            if request.topics.last?.name != commit.topic {
                request.topics.append(.init(name: commit.topic, topicID: commit.topicID))
            }
            request.topics[request.topics.count - 1].partitions.append(
                .init(
                    partitionIndex: commit.partitionIndex, committedOffset: commit.offset,
                    committedMetadata: commit.metadata))
        }
        return (request, outcome)
    }
}

extension UpdateMirror: BrokerCommand {
    func request(clusterID: String) -> UpdateMirrorRequest { update }

    func outcome(_ response: UpdateMirrorResponse) throws(CommandRefusal) -> Int64 {
        try CommandRefusal.check(response.errorCode, response.errorMessage)
        return response.revision
    }
}
