internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import NodeLinks
internal import RaftController
internal import RecordFormat
internal import Replication
internal import Settings
internal import SystemIO
internal import Transport

/// Sends the requests of a lane's replicas: Fetch to the leaders that they follow, AlterPartition to the
/// controller. `ReplicaManager` decides what is sent and when.
final class ReplicaMessenger: TimerHandler, @unchecked Sendable {
    // @unchecked: touched on its lane only.

    private let core: LaneCore
    private let controller: ControllerAccess
    /// Called with the node ID of a leader when the connection was lost during a fetch.
    var leaderLost: (Int32) -> Void = { _ in }
    /// Called when a leader answers after that.
    var leaderAnswered: (Int32) -> Void = { _ in }
    private var timer: TimerID?
    /// Fires when a fetch is to be sent again.
    private var retry: (timer: TimerID, time: Duration)?
    private var limits = FetchLimits()

    /// What the settings say about fetches: looking them up costs more than the rest of a request.
    private struct FetchLimits {
        var waitMilliseconds: Int32 = 0
        var timeoutMilliseconds: Int64 = 0
        var minimumBytes: Int32 = 0
        var responseBytes: Int32 = 0
        /// Of one partition.
        var partitionBytes: Int32 = 0

        init() {}

        init(_ settings: SettingValues) {
            waitMilliseconds = Int32(clamping: settings[BrokerSettings.replicaFetchWaitMilliseconds])
            timeoutMilliseconds = Int64(settings[BrokerSettings.replicaSocketMilliseconds])
            minimumBytes = Int32(clamping: settings[BrokerSettings.replicaFetchMinimumBytes])
            responseBytes = Int32(clamping: settings[BrokerSettings.replicaFetchResponseBytes])
            partitionBytes = Int32(clamping: settings[BrokerSettings.replicaFetchMaximumBytes])
        }
    }

    /// ReplicaState, by which the leader recognizes a restarted broker, came with version 15.
    private static let fetchVersions: ClosedRange<Int16> = 15...FetchRequest.versions.upperBound

    init(_ core: LaneCore, _ controller: ControllerAccess) {
        self.core = core
        self.controller = controller
    }

    private var now: Duration { core.monotonicTime }

    /// Sends what the replicas have to send. At the end of each turn, once its appends are written.
    func endTurn() {
        if timer == nil && core.replicas.needsTicks {
            core.replicas.resumeTicks(now: now)
            scheduleTick()
        }
        guard core.replicas.hasEffects else { return }
        let effects = core.replicas.takeEffects(now: now)
        if !effects.proposals.isEmpty { propose(effects.proposals) }
        for fetch in effects.fetches { send(fetch) }
        scheduleRetry()
    }

    /// A follower waits for each of its syncs with a time limit. The timer goes when the wait ends: it would
    /// wake the lane for nothing.
    private func scheduleRetry() {
        let next = core.replicas.nextEffectTime
        if next == retry?.time { return }
        if let old = retry.take() { core.lane.cancel(old.timer) }
        guard let next else { return }
        let moment = max(UInt64(clamping: next.wholeNanoseconds), core.lane.moment(afterMilliseconds: 1))
        retry = (core.lane.schedule(at: moment, self, tag: Self.retryTag), next)
    }

    /// Tells the timer of retries from the periodic one.
    private static let retryTag: UInt64 = 1

    // MARK: Time

    /// Takes over changed settings.
    func updateSettings() {
        let settings = core.settings
        limits = FetchLimits(settings)
        core.replicas.settings.maximumLag = .milliseconds(settings[BrokerSettings.replicaLagMilliseconds])
        core.replicas.settings.fetchBackoff = .milliseconds(
            settings[BrokerSettings.replicaFetchBackoffMilliseconds])
        core.replicas.throttles.leader.setRate(settings[BrokerSettings.leaderThrottledRate])
        core.replicas.throttles.follower.setRate(settings[BrokerSettings.followerThrottledRate])
    }

    /// Followers are checked from time to time while some may fall behind. An idle lane is not woken for it.
    private func scheduleTick() {
        let moment = core.lane.nextMoment(everyMilliseconds: ReplicaManager.tickInterval.wholeMilliseconds)
        timer = core.lane.schedule(at: moment, self)
    }

    func timerFired(_ tag: UInt64) {
        if tag == Self.retryTag { retry = nil } else { timer = nil }
        core.replicas.tick(now: now)
        if timer == nil && core.replicas.needsTicks { scheduleTick() }
    }

    // MARK: In-sync replicas

    private func propose(_ proposals: [InSyncProposal]) {
        let command = AlterPartition(
            brokerID: core.nodeID, brokerEpoch: core.brokerEpoch,
            changes: proposals.map { proposal in
                AlterPartition.Change(
                    topicID: proposal.topicID, partition: proposal.partition.partition,
                    leaderEpoch: proposal.leaderEpoch, partitionEpoch: proposal.partitionEpoch,
                    inSyncReplicas: Dictionary(
                        uniqueKeysWithValues: proposal.inSyncReplicas.map { ($0.nodeID, $0.brokerEpoch) }))
            })
        controller.send(command, on: core.lane) { [self] result in
            for (number, proposal) in proposals.enumerated() {
                var outcome = InSyncOutcome.unknown
                if case .success(let outcomes) = result, outcomes.indices.contains(number) {
                    outcome = InSyncOutcome(outcomes[number].result)
                }
                core.replicas.finish(proposal, outcome, now: now)
            }
        }
    }

    // MARK: Fetches

    private func send(_ fetch: ReplicaFetchRequest) {
        guard let peer = core.peer(fetch.leader) else { return core.replicas.fail(fetch, now: now) }
        let wait = fetch.kind == .poll ? limits.waitMilliseconds : 0
        core.peers.ask(
            request(fetch, waitMilliseconds: wait), versions: Self.fetchVersions, of: peer.id,
            at: peer.address, fetch.kind == .poll ? .replicaFetches : .replicaProgress,
            milliseconds: Int64(wait) + limits.timeoutMilliseconds
        ) { [self] result in
            switch result {
            case .failure(let error):
                if case .disconnected = error { leaderLost(fetch.leader) }
                core.replicas.fail(fetch, now: now)
            case .success(let answer):
                if core.lostBrokers.remembers(fetch.leader) { leaderAnswered(fetch.leader) }
                core.replicas.handleFetchResponse(response(answer, to: fetch), to: fetch, now: now)
            }
        }
    }

    private func request(_ fetch: ReplicaFetchRequest, waitMilliseconds: Int32) -> FetchRequest {
        let limits = limits
        var request = FetchRequest(
            replicaState: .init(replicaID: core.nodeID, replicaEpoch: core.brokerEpoch),
            maxWaitMilliseconds: waitMilliseconds,
            minBytes: limits.minimumBytes, maxBytes: limits.responseBytes,
            sessionID: fetch.sessionID, sessionEpoch: fetch.sessionEpoch,
            topics: fetch.partitions.grouped(by: \.topicID).map { topicID, partitions in
                .init(
                    topicID: topicID, partitions: partitions.map { $0.wire(byteLimit: limits.partitionBytes) }
                )
            },
            forgottenTopicsData: fetch.forgotten.grouped(by: \.topicID).map { topicID, partitions in
                .init(topicID: topicID, partitions: partitions.map(\.partition.partition))
            })
        request.unknownTaggedFields = [FetchNumberField.make(fetch.number)]
        return request
    }

    private func response(
        _ answer: Answer<FetchResponse>, to fetch: ReplicaFetchRequest
    ) -> ReplicaFetchResponse {
        let body = answer.body
        if body.errorCode != .none {
            return ReplicaFetchResponse(sessionID: 0, isSessionLost: true, partitions: [])
        }
        var partitions: [FetchedPartition] = []
        for topic in body.responses {
            guard let name = core.metadata.topics[topic.topicID]?.name else { continue }
            for data in topic.partitions {
                core.metrics.noteReplicated(receivedByteCount: data.records?.range?.count ?? 0)
                partitions.append(
                    FetchedPartition(
                        partition: TopicPartition(topic: name, partition: data.partitionIndex),
                        highWatermark: data.highWatermark, logStartOffset: data.logStartOffset,
                        result: FetchedPartition.Result(data, in: answer.frame)))
            }
        }
        return ReplicaFetchResponse(sessionID: body.sessionID, partitions: partitions)
    }
}

extension ReplicaFetchPartition {
    fileprivate func wire(byteLimit: Int32) -> FetchRequest.FetchPartition {
        var result = FetchRequest.FetchPartition(
            partition: partition.partition, currentLeaderEpoch: currentLeaderEpoch, fetchOffset: fetchOffset,
            lastFetchedEpoch: lastFetchedEpoch, logStartOffset: logStartOffset,
            partitionMaxBytes: wantsRecords ? byteLimit : 0)
        result.unknownTaggedFields = [SyncedEndOffsetField.make(syncedEndOffset)]
        return result
    }
}

extension FetchedPartition.Result {
    /// - Parameter frame: holds the record batches, which are retained without a copy.
    fileprivate init(_ data: FetchResponse.PartitionData, in frame: BufferSlice) {
        switch data.errorCode {
        case .none where data.divergingEpoch.epoch >= 0:
            self = .diverging(
                DivergingEpoch(
                    epoch: LeaderEpoch(data.divergingEpoch.epoch), endOffset: data.divergingEpoch.endOffset))
        case .none:
            guard let range = data.records?.range, !range.isEmpty else {
                self = .records(nil)
                return
            }
            let start = frame.range.lowerBound + range.lowerBound
            self = .records(BufferSlice(frame.buffer, start..<(start + range.count)))
        case .offsetOutOfRange: self = .failed(.offsetOutOfRange)
        case .fencedLeaderEpoch: self = .failed(.fencedLeaderEpoch)
        default: self = .failed(.other)
        }
    }
}

extension InSyncOutcome {
    /// See the table at `InSyncOutcome`.
    fileprivate init(_ result: Result<AlterPartition.AlteredPartition, CommandRefusal>) {
        switch result {
        case .success(let partition):
            self = .accepted(
                leaderEpoch: partition.leaderEpoch, partitionEpoch: partition.partitionEpoch,
                inSyncReplicas: partition.inSyncReplicas)
        case .failure(let refusal):
            switch refusal.code {
            case .ineligibleReplica, .operationNotAttempted: self = .refused
            case .fencedLeaderEpoch, .invalidUpdateVersion, .invalidRequest, .newLeaderElected,
                .unknownTopicID, .unknownTopicOrPartition:
                self = .superseded
            default: self = .unknown
            }
        }
    }
}
