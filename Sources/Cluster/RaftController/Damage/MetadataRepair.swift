internal import Base
internal import ClusterMetadata
public import LogStorage
internal import RaftConsensus
internal import RecordFormat
internal import SystemIO

/// The damage in a node's metadata log.
public struct MetadataLogIntegrity: Hashable, Sendable {
    /// What is damaged, until the repair is complete; nil while the log is whole.
    public internal(set) var damage: String?
    /// How often the log was found damaged since the node started.
    public internal(set) var foundCount = 0
    /// How often it has become whole again.
    public internal(set) var repairedCount = 0
}

/// Repairs the metadata log of a running node. On the controller's lane.
///
/// | stage | meaning | ends when |
/// | --- | --- | --- |
/// | whole | no damage is known | a read or a verification finds some |
/// | waiting | the node has left the quorum | its writes have ended |
/// | rebuilding | another thread writes a snapshot from memory and salvages the files | the log is open |
/// | fetching | the node follows the leader, but does not stand for election | Raft misses no records |
/// | cleaning | another thread removes the files that were set aside | they are gone |
final class MetadataRepair {
    private enum Stage { case whole, waiting, rebuilding, fetching, cleaning }

    private unowned let controller: Controller
    private var stage = Stage.whole
    private(set) var status = MetadataLogIntegrity()
    /// When the next attempt to rebuild is due; nil unless the stage is `waiting`.
    private(set) var due: Duration?
    /// Whether the log is closed already, because a full disk has stopped an attempt.
    private var isClosed = false
    private var recentDamage: [Duration] = []

    private static let writePause = Duration.milliseconds(10)
    private static let spacePause = Duration.seconds(1)
    /// A disk that needs more repairs than this within `damageWindow` does not keep what is written to it.
    private static let damageLimit = 20
    private static let damageWindow = Duration.seconds(10)
    /// How often a verification is repeated because the node has changed the files meanwhile.
    private static let attemptLimit = 5

    private var quorum: QuorumDriver { controller.quorum }
    private var log: MetadataLog { quorum.log }

    init(_ controller: Controller) { self.controller = controller }

    /// Takes over the damage that the opening of the log has found.
    func begin() {
        guard let cause = log.damageAtStart else { return }
        record(cause)
        stage = .fetching
    }

    private func record(_ cause: String) {
        if status.damage == nil { status.foundCount += 1 }
        status.damage = cause
        log.logger.log(
            .error, "metadata log damaged", [LogField("path", log.folder.path), LogField("cause", cause)])
    }

    /// The driver has left the quorum because of damage.
    func noteDamage(_ cause: String) {
        record(cause)
        let now = quorum.now
        recentDamage = recentDamage.filter { now - $0 < Self.damageWindow } + [now]
        if recentDamage.count > Self.damageLimit {
            return quorum.fail(
                because: "the metadata log is damaged again and again; replace the disk: \(cause)")
        }
        (stage, due) = (.waiting, now)
    }

    /// Rebuilds the log if that is due. Not from a callback of the log, which is closed for it.
    func tick() {
        guard let time = due, time <= quorum.now else { return }
        due = nil
        guard controller.isRunning else { return }
        guard isClosed || log.isQuiet && !controller.snapshotState.isUnderWay else {
            due = quorum.now + Self.writePause
            return
        }
        (stage, isClosed) = (.rebuilding, true)
        log.log.abandon()
        let work = rebuilding()
        log.worker.later(in: log.folder.directory) { [weak self] in
            self?.perform(on: self?.log.worker.submit, work) { $0.finishRebuilding($1) }
        }
    }

    private func rebuilding() -> @Sendable () throws -> MetadataOpening {
        let (folder, settings, store) = (log.folder, log.log.configuration, log.store)
        let expected = MetadataExpectation(log, upTo: log.log.logEndOffset, snapshot: nil)
        let snapshot = controller.committedSnapshot()
        let end = OffsetAndEpoch.latest([log.formerEnd, controller.place(of: quorum.endOffset)])
        let isAlone = quorum.isOnlyVoter
        // The only voter has acknowledged nothing beyond its committed records, once it has replayed its log.
        let needed = isAlone && controller.hasBeenActive ? snapshot.map { SnapshotID($0.id) } ?? end : end
        return {
            try folder.fileSystem.createDirectory(folder.path)
            try snapshot?.writeFile()
            let found = try MetadataInspection.confirmed(folder, expected)
            if isAlone, !found.keptEnd.isAtLeastAsUpToDate(as: needed) { throw found.refusal }
            return try MetadataOpening(found, formerEnd: needed, settings, store)
        }
    }

    private func finishRebuilding(_ result: Result<MetadataOpening, MetadataLogError>) {
        guard controller.isRunning else { return }
        do throws(MetadataLogError) {
            try log.reopen(try result.get())
        } catch {
            guard error.isPassing else {
                if case .log(.io(let cause)) = error { log.folder.directory.fail(cause) }
                return quorum.fail(because: "\(error)")
            }
            (stage, due) = (.waiting, quorum.now + Self.spacePause)
            return
        }
        (stage, isClosed) = (.fetching, false)
        quorum.log.restrictAccess()
        controller.snapshotState.byteCountBefore = 0
        quorum.resumeAfterRepair()
    }

    /// Raft has all records again.
    func noteWhole() {
        stage = .cleaning
        perform(on: log.worker.submit, { [folder = log.folder] in try folder.endRepair() }) {
            repair, result in
            if case .failure(.log(.io(let error))) = result { _ = repair.log.snapshotFailed(error) }
            guard repair.stage == .cleaning else { return }
            repair.stage = .whole
            repair.status.damage = nil
            repair.status.repairedCount += 1
            repair.log.logger.log(
                .info, "metadata log repaired", [LogField("logEndOffset", repair.quorum.endOffset)])
        }
    }

    /// See `Controller.checkMetadataFile`.
    func checkActiveFile() {
        guard stage == .whole, quorum.takesPart, log.log.isActiveFileDisplaced else { return }
        quorum.noteDamage("the active segment was removed or replaced")
        tick()
    }

    /// See `Controller.verifyMetadataLog`.
    func verify(
        on submit: FileWorker.Submit?, attempt: Int = 1, then: @escaping (MetadataLogIntegrity) -> Void
    ) {
        guard stage == .whole, quorum.takesPart, attempt <= Self.attemptLimit else { return then(status) }
        let (folder, expected) = (log.folder, expectation)
        let work = { @Sendable () throws -> String? in
            let found = try MetadataInspection.confirmed(folder, expected)
            if found.committedOffset == nil { try folder.remove(MetadataFolder.OwnFile.committed.rawValue) }
            return found.cause
        }
        perform(on: submit, work) { [repairedCount = status.repairedCount] repair, result in
            switch result {
            case .success(nil) where repair.quorum.takesPart: repair.log.storeCommittedOffset(again: true)
            case .success(nil): break
            case .success(let cause?):
                guard repair.stage == .whole, repair.status.repairedCount == repairedCount,
                    repair.expectation.hasSameFiles(as: expected), !repair.log.stateWriter.isWriting
                else { return repair.verify(on: submit, attempt: attempt + 1, then: then) }
                repair.quorum.noteDamage(cause)
                repair.tick()
            case .failure(let error):
                repair.log.logger.log(.warn, "metadata log not verified", [LogField("reason", error)])
            }
            then(repair.status)
        }
    }

    private var expectation: MetadataExpectation {
        MetadataExpectation(log, upTo: log.stableEndOffset, snapshot: quorum.snapshot)
    }

    private func perform<Value: Sendable>(
        on submit: FileWorker.Submit?, _ work: @escaping @Sendable () throws -> Value,
        then: @escaping (MetadataRepair, Result<Value, MetadataLogError>) -> Void
    ) {
        let outcome = Locked<Result<Value, MetadataLogError>?>(nil)
        let job = { @Sendable [path = log.folder.path] in
            let result = Result { () throws(MetadataLogError) in try MetadataLog.mapping(path, work) }
            outcome.withLock { $0 = result }
        }
        (submit ?? runAtOnce)(log.folder.directory, job) { [weak self] in
            if let self, let result = outcome.withLock({ $0 }) { then(self, result) }
        }
    }
}

extension Controller {
    /// The damage in this node's metadata log, now and since its start.
    public var metadataLogIntegrity: MetadataLogIntegrity { repair.status }

    /// Begins a repair if new records go to a file that the next start would not find. Reads nothing.
    public func checkMetadataFile() { repair.checkActiveFile() }

    /// Verifies all files of the metadata log, and begins the repair if one is damaged.
    ///
    /// - Parameters:
    ///   - submit: runs the reads on the thread that also writes snapshots; nil runs them on this one.
    ///   - then: called once, on this lane. The repair may still be under way.
    public func verifyMetadataLog(
        on submit: FileWorker.Submit? = nil, then: @escaping (MetadataLogIntegrity) -> Void
    ) {
        repair.verify(on: submit, then: then)
    }
}
