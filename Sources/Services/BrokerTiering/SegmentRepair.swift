internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import LogStorage
internal import ObjectStore
internal import RecordFormat
internal import RemoteLog
internal import Replication
internal import Settings
internal import Transport

/// Writes a damaged object of the bucket again from the local log of a leader or a follower.
struct SegmentRepair {
    let partition: TopicPartition
    let segment: RemoteSegment
    let service: TieringService
    /// The upload ends when this becomes false.
    let isActive: Locked<Bool>

    private var core: LaneCore { service.core }

    /// - Parameter then: called in a later turn of the lane, with whether the object is intact now.
    func run(then: @escaping (Bool) -> Void) {
        // A follower has not rolled with its leader.
        guard let log = matchingLog, log.tiering.closedEndOffset < segment.endOffset else {
            return openSources(then: then)
        }
        do { try log.rollUnlessBusy { openSources(then: then) } } catch { openSources(then: then) }
    }

    /// The local log, if it has the object's records.
    private var matchingLog: PartitionLog? {
        guard let log = core.logs[partition], segment.endOffset <= log.lastStableOffset,
            log.logStartOffset <= max(segment.startOffset, log.earliestOffset),
            log.leaderEpoch(at: segment.endOffset - 1) ?? LeaderEpoch.none == segment.lastEpoch
        else { return nil }
        return log
    }

    private func openSources(then: @escaping (Bool) -> Void) {
        let open = { (access: DiskAccess) throws(ReplicaError) -> [ClosedSegment] in
            do throws(LogError) { return try sources(access) } catch { throw .log(partition, error) }
        }
        core.coldReads.complete(open) { result in
            if case .failure(let error) = result { reportLocalDamage("\(error)") }
            upload((try? result.get()) ?? [], then: then)
        }
    }

    /// The local segments with the object's records, whose bounds differ between replicas. None if the log
    /// lacks some of the records, or has others.
    private func sources(_ access: DiskAccess) throws(LogError) -> [ClosedSegment] {
        guard let log = matchingLog else { return [] }
        var (found, next) = ([ClosedSegment](), segment.startOffset)
        while next < segment.endOffset {
            guard let source = try log.tiering.closedSegment(at: next, access) else { return [] }
            found.append(source)
            next = source.offsets.upperBound
        }
        return found
    }

    private func upload(_ sources: [ClosedSegment], then: @escaping (Bool) -> Void) {
        let (committed, clock) = (CommittedLog(partition, core.metadata), core.lane.timeSource)
        let archive = core.metadata.remoteLogs.archive ?? ""
        let chunkByteCount = core.settings[BrokerSettings.remoteChunkBytes]
        service.storage.run(.uploads, for: core.lane) { [segment, isActive] storage -> Bool in
            guard !sources.isEmpty, let committed, committed.manifest.lists(segment) else { return false }
            let keys = committed.keys
            try storage.reader.checkSharedAfterLoss(committed.manifest, keys, archive: archive)
            try storage.writer.repair(segment, from: sources, keys, chunkByteCount: chunkByteCount) { count in
                storage.paceUpload(count, clock) { isActive.withLock { $0 } }
            }
            return try BucketSegmentCheck(storage.store, keys, of: [segment]).fault(
                in: segment, readsRecords: true)
                == nil
        } then: { result in
            let fields = [LogField("partition", partition), LogField("offset", segment.startOffset)]
            switch result {
            case .success(let isRepaired):
                if isRepaired { core.logger.log(.warn, "damaged segment in the bucket repaired", fields) }
            case .failure(let error) where error.kind == .unreadableSource:
                reportLocalDamage(error.description)
            case .failure(let error):
                core.logger.log(
                    .warn, "damaged segment in the bucket not repaired", fields + [LogField("reason", error)])
            }
            then(result == .success(true))
        }
    }

    private func reportLocalDamage(_ reason: String) {
        service.reportLocalDamage(in: partition, from: segment.startOffset, reason: reason)
    }
}
