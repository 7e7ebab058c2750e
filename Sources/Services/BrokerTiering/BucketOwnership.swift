internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import ObjectStore
internal import RaftController
internal import RemoteLog
internal import Settings
internal import Transport

/// Lets this broker change the bucket only while the `OwnerToken` there is from its cluster's own history.
/// The broker in charge also renews the token. On the first lane.
final class BucketOwnership {
    /// Whether a broker may write and delete objects.
    enum Verdict: Equatable {
        case owns
        /// The token has not been judged since the start.
        case unknown(ObjectStoreError)
        /// The cluster has gone on from another copy of these metadata.
        case superseded

        /// Operations that get this error report no failure, and are tried again.
        static let pending = unknown(ObjectStoreError(.cancelled, "the owner of the bucket is not known yet"))
    }

    private unowned let service: TieringService
    private let core: LaneCore
    private let storage: RemoteStorage
    private var archive: String?
    private var nextMoment: UInt64 = 0
    /// A copy that has started from a fresh snapshot must not renew the token before its original does.
    private var firstRenewalMoment: UInt64 = 0
    /// The token that was in the bucket at the start.
    private var firstStored: OwnerToken?
    /// This broker's token at the controller's last refusal, which stands until that token changes.
    private var refused: OwnerToken?

    private static let operation = "check of ownership"

    /// Call it when the lane has its metadata.
    init(_ service: TieringService) {
        self.service = service
        core = service.core
        storage = service.storage
        archive = core.metadata.remoteLogs.archive
        if archive == nil { decide(.owns) } else { tick() }
    }

    private var committed: OwnerToken? { core.metadata.remoteLogs.ownerToken.flatMap(OwnerToken.init) }
    private var verdict: Verdict { storage.ownership.withLock { $0 } }

    private func decide(_ verdict: Verdict) {
        let old = storage.ownership.withLock { exchange(&$0, with: verdict) }
        // Until the next attempts, health would take the refusals for failures of the store.
        if old == .superseded, verdict == .owns { storage.failures.forgetAll() }
    }

    /// No other copy has an archive that the cluster begins while this broker runs.
    func metadataChanged() {
        if archive == core.metadata.remoteLogs.archive { return }
        archive = core.metadata.remoteLogs.archive
        decide(.owns)
        storage.failures.forget(Self.operation)
    }

    func tick() {
        guard core.lane.now >= nextMoment, let archive,
            verdict != .owns || !core.metadata.remoteLogs.logs.isEmpty
        else { return }
        nextMoment = .max
        storage.run(.ownership, for: core.lane) { storage -> OwnerToken? in
            let stored = try storage.reader.ownerToken(archive: archive)
            // A shared folder that is not mounted has no token either.
            if stored == nil, storage.isSuperseded { try storage.reader.checkDescribed(archive: archive) }
            return stored
        } then: { [weak self] result in
            guard let self else { return }
            guard archive == self.archive else { return finish() }
            switch (result, verdict) {
            case (.success(let stored), _): compare(stored, archive)
            // The owner replaces a damaged token.
            case (.failure(let error), .owns) where error.kind == .damaged: compare(nil, archive)
            // A store that does not answer may have the token of a later state, which other brokers must see.
            case (.failure(let error), .owns): finish(service.isInCharge ? .failure(error) : .success(()))
            case (.failure(let error), .unknown):
                decide(.unknown(error))
                finish()
            case (.failure, .superseded): finish()
            }
        }
    }

    private func compare(_ stored: OwnerToken?, _ archive: String) {
        if verdict != .owns, let stored, let doubt = watch(stored) {
            decide(doubt)
            return finish()
        }
        if let committed, committed.isSuperseded(by: stored) {
            if verdict == .superseded, committed == refused { return finish() }
            // This broker's metadata may lag, so the controller decides.
            return askController(about: stored, archive)
        }
        decide(.owns)
        guard service.isInCharge else { return finish() }
        if committed == nil || committed == stored && core.lane.now >= firstRenewalMoment {
            askController(about: stored, archive)
        } else {
            publish(over: stored, archive)
        }
    }

    /// Metadata without a token have been with release 0.5.0, or are a snapshot from that time. Only a
    /// renewal by the original tells the two apart.
    /// - Returns: nil if the tokens can be compared, or no renewal has come.
    private func watch(_ stored: OwnerToken) -> Verdict? {
        if firstStored == nil {
            firstStored = stored
            firstRenewalMoment = core.lane.moment(
                afterMilliseconds: core.settings.heartbeatPeriodOfBucket.multipliedSaturated(by: 2))
        }
        if committed != nil { return nil }
        if stored != firstStored { return .superseded }
        return core.lane.now < firstRenewalMoment ? .pending : nil
    }

    private func askController(about stored: OwnerToken?, _ archive: String) {
        let own = committed
        service.commit(CommitRemoteLog(renewing: stored, core)) { [weak self] refusal in
            guard let self else { return }
            guard archive == self.archive else { return finish() }
            if let refusal {
                if refusal.code == CommitRemoteLog.supersededCode {
                    refused = own
                    decide(.superseded)
                }
                return finish()
            }
            decide(.owns)
            publish(over: stored, archive)
        }
    }

    private func publish(over stored: OwnerToken?, _ archive: String) {
        guard let token = committed, token != stored, !token.isSuperseded(by: stored) else { return finish() }
        storage.run(.ownership, for: core.lane) {
            try $0.writer.publish(token, archive: archive)
        } then: { [weak self] result in
            self?.finish(result)
        }
    }

    private func finish(_ result: Result<Void, ObjectStoreError> = .success(())) {
        let outcome = storage.writeRefusal.map { .failure($0) } ?? result
        storage.failures.note(Self.operation, outcome, now: core.monotonicTime)
        let interval = verdict == .owns ? core.settings.heartbeatIntervalOfBucket : 0
        nextMoment = core.lane.moment(afterMilliseconds: interval)
    }
}

extension SettingValues {
    /// The least milliseconds between two heartbeats or tokens in the bucket.
    var heartbeatIntervalOfBucket: Int64 {
        min(self[BrokerSettings.remoteDescribeMilliseconds], ClusterHeartbeat.longestIntervalMilliseconds)
    }

    /// The most, since they are written at ticks.
    var heartbeatPeriodOfBucket: Int64 {
        heartbeatIntervalOfBucket.addingSaturated(self[BrokerSettings.remoteTaskMilliseconds])
    }
}
