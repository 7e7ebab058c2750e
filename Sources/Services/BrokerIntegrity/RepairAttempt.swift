internal import Base
internal import BrokerCore
internal import ClusterRules
internal import KafkaProtocol
internal import LogStorage
internal import RaftController
internal import RecordFormat
internal import SystemIO
internal import Transport

/// Drives one `LogRepair`: runs its rewrites on a worker, and brings them the batches of other copies.
final class RepairAttempt {
    /// The damaged records that an operator gives up.
    enum PermittedLoss {
        case nothing
        /// Records that all copies are known to lack.
        case certain
        /// Also records that a copy may have which cannot be asked.
        case unreachable
    }

    struct Outcome {
        /// Why damage remains.
        var obstacle: String?
        var lostRanges: [Range<Offset>] = []
        var copiedByteCount = 0
        /// Whether damage remains because a copy could not be asked.
        var hasUnreachableCopy = false

        /// The response to an operator who has given the records up. Clients do not retry POLICY_VIOLATION.
        var refusal: CommandRefusal? {
            guard let obstacle else { return nil }
            guard hasUnreachableCopy else { return CommandRefusal(.kafkaStorageError, obstacle) }
            let lost = lostRanges.map { "; \(offsetText($0)) given up" }.joined()
            return CommandRefusal(
                .policyViolation,
                "\(obstacle)\(lost); a copy that cannot be asked may have the records: "
                    + "restore it, or add --force"
            )
        }
    }

    /// What the copies have answered for one offset so far.
    private struct Refusals {
        var reasons: [String] = []
        /// The first later offset that some copy has.
        var resumeOffset = Offset(.max)
        var hasUnreachableCopy = false
        var hasFailure = false
    }

    private unowned let broker: BrokerLane
    private let repair: LogRepair
    private let copies: OtherCopies
    private let permittedLoss: PermittedLoss
    private let then: (Outcome) -> Void
    private var sources: [OtherCopies.Source]
    /// Set while the compacted part is copied from one replica, which must purge nothing meanwhile.
    private var purgeMark: Int64?
    /// Set if no replica has the whole compacted part.
    private var takesPurgedRanges = false
    private var outcome = Outcome()
    private var hasNoCopy = false
    private var waitCount = 0

    private static let waitMilliseconds: Int64 = 50
    /// A checkpoint that takes longer than this many waits has failed, for example on a full disk.
    private static let waitLimit = 600

    private var core: LaneCore { copies.core }
    private var log: PartitionLog { repair.log }

    /// - Parameter then: called once, on the log's lane, unless that ends first.
    init(
        _ log: PartitionLog, _ broker: BrokerLane, permittedLoss: PermittedLoss,
        then: @escaping (Outcome) -> Void
    ) {
        self.broker = broker
        self.permittedLoss = permittedLoss
        self.then = then
        repair = LogRepair(log, in: broker.core.logs)
        copies = OtherCopies(of: log.partition, broker)
        sources = copies.sources
    }

    func start() {
        // A cancelled compaction still removes its files, whose names the rewrite uses.
        if core.cleaner?.isBusy(with: log.partition) == true { return wait(for: "compaction", then: start) }
        guard log.repairs.lacksRecords, log.configuration.cleanupPolicy.contains(.compact) else {
            return advance()
        }
        let offset = log.repairs.firstDamagedOffset ?? log.logStartOffset
        copies.survey(at: offset) { [self] in chooseSource($0, forDamageAt: offset) }
    }

    /// Looks for one replica that has the whole compacted part. After a crash of all nodes, none is in sync.
    private func chooseSource(_ survey: OtherCopies.Survey, forDamageAt offset: Offset) {
        if let (id, state) = survey.intact { return copyCompactedPart(from: id, state) }
        var survey = survey
        guard let (id, state) = survey.lagging.popLast() else {
            // Ranges from replicas that have compacted differently are the last resort.
            takesPurgedRanges = survey.isComplete || permittedLoss == .unreachable
            if takesPurgedRanges || offset >= log.repairs.compactedEndOffset { return advance() }
            outcome.hasUnreachableCopy = true
            return finish("no intact in-sync replica of the compacted log answers")
        }
        let end = max(state.compactedEndOffset, log.repairs.compactedEndOffset)
        copies.read(.replica(id), from: end - 1) { [self] reply in
            switch reply {
            case .batches: return copyCompactedPart(from: id, state)
            case .lacking: break
            case .unreachable, .failed: survey.isComplete = false
            }
            chooseSource(survey, forDamageAt: offset)
        }
    }

    private func copyCompactedPart(from id: Int32, _ state: ReadReplicaResponse) {
        do throws(LogError) {
            if try repair.copiesCompactedPart(upTo: state.compactedEndOffset) {
                (sources, purgeMark) = ([.replica(id)], state.purgeMark)
            }
            advance()
        } catch {
            finish("\(error)")
        }
    }

    private func wait(for cause: String, then step: @escaping () -> Void) {
        waitCount += 1
        guard waitCount < Self.waitLimit else { return finish("the repair has waited too long for \(cause)") }
        core.lane.schedule(afterMilliseconds: Self.waitMilliseconds, step)
    }

    private func finish(_ obstacle: String? = nil) {
        outcome.obstacle = outcome.obstacle ?? obstacle
        repair.end(obstacle: outcome.obstacle, hasNoCopy: hasNoCopy && !outcome.hasUnreachableCopy) {
            [self] in then(outcome)
        }
    }

    private func advance() {
        do throws(LogError) {
            switch try repair.nextStep(mayGiveUp: permittedLoss != .nothing) {
            case .done: finish()
            case .awaitFileWork: wait(for: "the disk", then: advance)
            case .awaitCheckpoint:
                if waitCount % 4 == 1 { broker.maintenance?.checkpoint() }
                wait(for: "a checkpoint", then: advance)
            case .rewrite(let rewrite):
                waitCount = 0
                run(rewrite, { rest in try rewrite.begin { rest($1) } }, then: { [self] in feed(rewrite) })
            }
        } catch {
            finish("\(error)")
        }
    }

    // MARK: One segment

    private func run(
        _ rewrite: SegmentRewrite, _ work: @escaping @Sendable (@escaping ColdReads.Rest) throws -> Void,
        then: @escaping () -> Void
    ) {
        core.coldReads.run(.repairs(in: log.directory.path)) { rest in
            Result { try work(rest) }
        } then: { [self] result in
            guard case .failure(let error) = result else { return then() }
            if let error = error as? LogError { log.repairs.suspect(error) }
            abandon(rewrite, "\(error)")
        }
    }

    private func abandon(_ rewrite: SegmentRewrite, _ obstacle: String) {
        outcome.obstacle = outcome.obstacle ?? obstacle
        core.coldReads.run(.repairs(in: log.directory.path)) { _ in
            rewrite.discard()
        } then: { [self] in
            repair.skip(rewrite)
            // Other segments may still have copies, but a copy of the compacted part must be complete.
            if purgeMark == nil { advance() } else { finish() }
        }
    }

    private func feed(_ rewrite: SegmentRewrite) {
        if let wanted = rewrite.wanted {
            // Records above the compacted part may come from any copy, or be given up.
            if purgeMark != nil, wanted.lowerBound >= repair.copiedEndOffset {
                (sources, purgeMark) = (copies.sources, nil)
            }
            return ask(sources[...], for: wanted, rewrite, Refusals())
        }
        repair.commit(rewrite) { [self] failure in
            if let failure { return abandon(rewrite, failure) }
            outcome.lostRanges += rewrite.lostRanges
            outcome.copiedByteCount += rewrite.copiedByteCount
            advance()
        }
    }

    private func ask(
        _ rest: ArraySlice<OtherCopies.Source>, for wanted: Range<Offset>, _ rewrite: SegmentRewrite,
        _ earlier: Refusals
    ) {
        // Parts from replicas that have compacted differently could bring a deleted key back.
        invariant(
            purgeMark == nil || sources.count == 1, "\(log.partition) mixes the compacted parts of \(sources)"
        )
        guard let source = rest.first else { return handleLack(of: wanted, rewrite, earlier) }
        copies.read(source, from: wanted.lowerBound) { [self] reply in
            var refusals = earlier
            func askNext(_ reason: String) {
                refusals.reasons.append("\(source) \(reason)")
                ask(rest.dropFirst(), for: wanted, rewrite, refusals)
            }
            switch reply {
            case .batches(let batches, let mark, let compactedEnd):
                guard mark == purgeMark ?? mark else {
                    return abandon(rewrite, "\(source) has compacted its log meanwhile")
                }
                // The survey has not seen this purge: the replica was down then, or has compacted since.
                guard purgeMark != nil || takesPurgedRanges || wanted.lowerBound >= compactedEnd else {
                    refusals.hasFailure = true
                    return askNext("has purged tombstones there")
                }
                run(rewrite, { _ in try rewrite.take(.batches(batches)) }) { [self] in
                    guard rewrite.wanted != wanted else { return askNext("has other records there") }
                    sources = [source] + sources.filter { $0 != source }
                    feed(rewrite)
                }
            case .lacking(let resumeOffset):
                refusals.resumeOffset = min(refusals.resumeOffset, resumeOffset ?? Offset(.max))
                askNext("lacks it too")
            case .unreachable(let reason):
                refusals.hasUnreachableCopy = true
                askNext(reason)
            case .failed(let reason):
                refusals.hasFailure = true
                askNext("fails with \(reason)")
            }
        }
    }

    private func handleLack(of wanted: Range<Offset>, _ rewrite: SegmentRewrite, _ refusals: Refusals) {
        invariant(
            refusals.reasons.count == sources.count,
            "only \(refusals.reasons.count) of \(sources) were asked for \(wanted) of \(log.partition)")
        let isFinal = !refusals.hasFailure && purgeMark == nil
        let isCertain = isFinal && !refusals.hasUnreachableCopy
        if permittedLoss == .certain && isCertain || permittedLoss == .unreachable && isFinal {
            let end = min(refusals.resumeOffset, wanted.upperBound)
            return run(
                rewrite, { _ in try rewrite.take(.loss(upTo: end)) }, then: { [self] in feed(rewrite) })
        }
        if isCertain { hasNoCopy = true } else if isFinal { outcome.hasUnreachableCopy = true }
        let reasons = refusals.reasons.isEmpty ? ["the partition has no other replica"] : refusals.reasons
        abandon(rewrite, "no copy of offset \(wanted.lowerBound): \(reasons.joined(separator: ", "))")
    }
}
