internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import ObjectStore
internal import RaftController
internal import RecordFormat
internal import RemoteLog
internal import Replication
internal import Settings
internal import SystemIO
internal import Transport

/// Carries out the steps of a `TieringMachine` for a partition that this lane leads. It lasts for one leader
/// epoch and one folder.
final class TieredLeader {
    private typealias Step = TieringMachine.Step
    private typealias Outcome = TieringMachine.Outcome

    private let partition: TopicPartition
    private let topicID: TopicID
    /// Nil until the topic has one.
    private var folder: String?
    private let service: TieringService
    private let core: LaneCore
    private var machine: TieringMachine
    private var policy = TieringMachine.Policy()
    private var isAdvanceDue = false
    /// Workers read it to give up an upload.
    private let isActive = Locked(true)
    /// Until then it is no failure that another broker has not described the cluster yet.
    private let patienceEnd: UInt64

    private static let patienceMilliseconds: Int64 = 60_000

    /// Nil unless the partition is tiered.
    init?(_ partition: TopicPartition, _ service: TieringService) {
        let core = service.core
        guard core.logs[partition]?.isTiered == true, let image = core.image(of: partition),
            let topicID = core.metadata.topics.id(named: partition.topic)
        else { return nil }
        self.partition = partition
        self.topicID = topicID
        self.service = service
        self.core = core
        patienceEnd = core.lane.moment(afterMilliseconds: Self.patienceMilliseconds)
        machine = TieringMachine(leaderEpoch: image.leaderEpoch)
    }

    private var currentFolder: String? {
        core.metadata.remoteLogs.folders[topicID]
            ?? TieringRules.restoredFolder(core.metadata.configurations[.topic(partition.topic)])
    }

    var isCurrent: Bool { log != nil }

    /// Looked up each time, because it may have moved to another lane or directory.
    private var log: PartitionLog? {
        guard isActive.withLock({ $0 }), core.replicas.role(of: partition) == .leader,
            core.metadata.topics[topicID, partition.partition]?.leaderEpoch == machine.leaderEpoch,
            folder == nil || folder == currentFolder, let log = core.logs[partition], log.isTiered
        else { return nil }
        return log
    }

    // MARK: Events

    func followMetadata() {
        folder = currentFolder
        if isAdvanceDue { return }
        isAdvanceDue = true
        // In a later turn, when the lane has applied the whole change.
        core.lane.schedule(afterMilliseconds: 0) { [self] in
            isAdvanceDue = false
            guard let log, let topic = core.metadata.topics[topicID] else { return }
            let values = core.topicSettings(topic)
            policy.graceMilliseconds = log.configuration.fileDeleteDelayMilliseconds
            policy.uploads = !values[TopicSettings.remoteCopyDisable]
            policy.isRestoring = !values[TopicSettings.remoteRestoreFolder].isEmpty
            policy.restoresReadOnly = TieringRules.restoresReadOnly(
                core.metadata.configurations[.topic(topic.name)])
            policy.rollMilliseconds = values[TopicSettings.remoteUploadMilliseconds]
            policy.sweepMilliseconds = core.settings[BrokerSettings.remoteSweepMilliseconds]
            advance()
        }
    }

    func tick() {
        machine.tick()
        advance()
    }

    func deleteRecords(before offset: Offset) {
        machine.deleteRecords(before: offset)
        followMetadata()
    }

    /// Writes the manifest again if its copy in the bucket is damaged, missing or older.
    func verifyManifest(then: @escaping () -> Void) {
        guard isCurrent, !policy.isRestoring, let committed = CommittedLog(partition, core.metadata),
            committed.manifest.phase == .live, !committed.manifest.isReadOnly
        else { return then() }
        service.storage.run(.upkeep, for: core.lane) {
            try $0.writer.publish(committed.manifest, committed.keys)
        } then: { [self] result in
            // A later revision may have overtaken this one, so only the machine's attempt is reported.
            if case .failure = result { machine.publishAgain() }
            advance()
            then()
        }
    }

    func end() {
        isActive.withLock { $0 = false }
        for activity in TieringMachine.Activity.allCases { service.storage.failures.forget(name(activity)) }
    }

    private func name(_ activity: TieringMachine.Activity) -> String { "\(activity) of \(partition)" }

    // MARK: Steps

    private func advance() {
        guard !isAdvanceDue, let log, log.directory.failure == nil else { return }
        // A longer retention may be confirmed, and not have reached the log yet.
        policy.retention = service.hasOutdatedSettings ? RetentionLimits() : log.configuration.retention
        policy.expiryTime = Timestamp(core.clock.clusterTime().forExpiry)
        let steps = machine.takeSteps(
            CommittedLog(partition, core.metadata)?.manifest, log.tiering.tail(core.coldReads.access), policy,
            now: Timestamp(core.lane.timeSource.wallClockMilliseconds()),
            milliseconds: core.monotonicTime.wholeMilliseconds)
        for step in steps { begin(step, log) }
    }

    private func begin(_ step: Step, _ log: PartitionLog) {
        let keys = PartitionKeys(folder: folder ?? "", partition: partition.partition)
        switch step {
        case .loadSource: run(step, .upkeep) { .loaded(try $0.reader.manifestToRestore(of: keys)) }
        case .commit(let change):
            let id = RemoteLogID(topicID: topicID, partition: keys.partition, folder: keys.folder)
            service.commit(CommitRemoteLog(change, of: id, leaderEpoch: machine.leaderEpoch, core)) {
                [self] refusal in
                // After these the metadata change, and a repeat that was committed already gets them too.
                let outdated: [ErrorCode] = [.fencedLeaderEpoch, .invalidUpdateVersion, .offsetOutOfRange]
                guard let refusal, !outdated.contains(refusal.code) else {
                    return finish(step, .success(.done))
                }
                finish(step, .failure(ObjectStoreError(.unavailable, "the controller answers \(refusal)")))
            }
        case .publish(let manifest):
            run(step, .upkeep) {
                try $0.writer.publish(manifest, keys)
                return .done
            }
        case .sweep(let sweep):
            run(step, .upkeep) {
                try $0.writer.run(sweep, keys)
                return .done
            }
        case .upload(let start): openSegment(at: start, step, keys)
        case .roll:
            do throws(LogError) {
                try log.rollUnlessBusy { [self] in finish(step, .success(.done)) }
            } catch {
                finish(step, .failure(ObjectStoreError(.unreadableSource, "\(error)")))
            }
        }
    }

    private func openSegment(at start: Offset, _ step: Step, _ keys: PartitionKeys) {
        let open = { [self] (access: DiskAccess) throws(ReplicaError) -> ClosedSegment? in
            do throws(LogError) { return try log?.tiering.closedSegment(at: start, access) } catch {
                throw .log(partition, error)
            }
        }
        core.coldReads.complete(open) { [self] result in
            switch result {
            case .success(let source?): upload(source, from: start, step, keys)
            case .success(nil): finish(step, .success(.done))
            case .failure(let error): finish(step, .failure(ObjectStoreError(.unreadableSource, "\(error)")))
            }
        }
    }

    private func upload(_ source: ClosedSegment, from start: Offset, _ step: Step, _ keys: PartitionKeys) {
        let (epoch, nonce, clock) = (machine.leaderEpoch, SystemRandom.seed(), core.lane.timeSource)
        let chunkByteCount = core.settings[BrokerSettings.remoteChunkBytes]
        let manifest = CommittedLog(partition, core.metadata)?.manifest ?? RemoteManifest()
        let archive = core.metadata.remoteLogs.archive ?? ""
        let awaitsDescription = manifest.isEmpty && core.lane.now < patienceEnd
        run(step, .uploads) { [isActive] storage in
            let isWanted = { isActive.withLock { $0 } }
            guard isWanted() else { return .done }
            do throws(ObjectStoreError) {
                try storage.reader.checkShared(manifest, keys, archive: archive)
            } catch {
                if error.kind == .notFound, awaitsDescription { return .done }
                throw error
            }
            let segment = try storage.writer.upload(
                source, from: start, to: keys, leaderEpoch: epoch, nonce: nonce,
                chunkByteCount: chunkByteCount,
                pace: { storage.paceUpload($0, clock, isWanted: isWanted) })
            // A cluster that has restored the partition meanwhile would delete the segment.
            try storage.writer.checkOwnership(manifest, keys)
            return .uploaded(segment)
        }
    }

    private func run(
        _ step: Step, _ purpose: RemoteStorage.Purpose,
        _ work: @escaping @Sendable (RemoteStorage) throws -> Outcome
    ) {
        service.storage.run(purpose, for: core.lane, work) { [self] in finish(step, $0) }
    }

    private func finish(_ step: Step, _ result: Result<Outcome, ObjectStoreError>) {
        if case .success(let outcome) = result { machine.finish(step, outcome) } else { machine.fail(step) }
        guard isCurrent else { return }
        if case .upload(let start) = step, case .failure(let error) = result, error.kind == .unreadableSource
        {
            service.storage.failures.forget(name(.upload))
            service.reportLocalDamage(in: partition, from: start, reason: error.description)
        } else {
            service.storage.failures.note(name(step.activity), result, now: core.monotonicTime)
        }
        advance()
    }
}
