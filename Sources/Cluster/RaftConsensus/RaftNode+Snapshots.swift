internal import Base

/// A snapshot that is being fetched.
struct SnapshotDownload: Hashable, Sendable {
    let id: SnapshotID
    /// The epoch of the leader that sends it. Another node's snapshot with this ID may have other bytes.
    let epoch: RaftEpoch
    var position: Int64 = 0
    /// Whether all bytes of the snapshot have arrived. The node then waits for the file to be verified and
    /// installed.
    var isWhole = false
}

extension SnapshotID {
    /// No node has this snapshot. A request for it only shows the leader that the sender follows it.
    public static let keepAlive = SnapshotID(offset: RaftOffset(Int64.max), epoch: 0)
}

/// Snapshots (KIP-630). The driver creates them, and replicas that are behind the log start offset fetch
/// them.
extension RaftNode {
    /// Reports that the driver has written and synced a snapshot. It must contain only committed records.
    public mutating func snapshotTaken(_ id: SnapshotID) {
        invariant(
            id.offset <= highWatermark,
            "snapshot \(id) has records that are not committed, beyond \(highWatermark)")
        _ = log.noteSnapshot(id)
    }

    /// Advances the log start offset to `offset`. A snapshot must cover all earlier records.
    public mutating func advanceLogStart(to offset: RaftOffset) {
        let end = log.snapshot?.offset ?? 0
        invariant(offset <= end, "records before \(offset) are in no snapshot; the last ends at \(end)")
        if offset <= log.startOffset || fault != nil { return }
        log.deleteRecords(before: offset)
        effects.add(.deleteRecords(before: offset))
    }

    mutating func handle(_ request: FetchSnapshotRequest, _ message: RaftMessage) {
        var answer = FetchSnapshotAnswer(header: header(), snapshot: request.snapshot)
        if let error = refusal(of: request.epoch) {
            answer.header.error = error
        } else if request.position < 0 {
            answer.header.error = .positionOutOfRange
        } else {
            let now = now
            update(request.replica) { $0.heard(at: now) }
            answer.chunk = .read(request.snapshot, position: request.position)
        }
        self.answer(message.request, of: message.sender, .fetchSnapshotAnswer(answer))
    }

    mutating func beginDownload(_ id: SnapshotID) {
        if id.offset < highWatermark {
            return halt(.snapshotBelowHighWatermark(id, highWatermark: highWatermark))
        }
        if let earlier = interruptedDownload.take(), earlier.id == id, earlier.epoch == promise.epoch {
            download = earlier
        } else {
            download = SnapshotDownload(id: id, epoch: promise.epoch)
        }
        fetching.notBefore = now
    }

    mutating func handle(_ answer: FetchSnapshotAnswer, _ message: RaftMessage) {
        let wasAsked = download?.id == answer.snapshot
        guard isFromLeader(answer.header, message), wasAsked, var download, !download.isWhole,
            case .bytes(let bytes, let position, let size) = answer.chunk,
            position == download.position, !bytes.isEmpty, size >= position + Int64(bytes.count)
        else {
            // Abandon the snapshot download on any error. The node then fetches records again, and the
            // leader's response tells it which snapshot to download.
            if role == .follower, wasAsked, download?.isWhole == false, fetching.inFlight == nil {
                abandonDownload()
            }
            return
        }
        effects.add(.writeSnapshot(download.id, position: position, bytes: bytes))
        download.position += Int64(bytes.count)
        download.isWhole = download.position == size
        if download.isWhole { effects.add(.completeSnapshot(download.id)) }
        self.download = download
        fetching.notBefore = now
    }

    mutating func abandonDownload() {
        download = nil
        fetching.notBefore = now + configuration.retryBackoff
    }

    /// Resets the log to the end of a downloaded snapshot. Ignores a snapshot that has become obsolete.
    mutating func install(_ id: SnapshotID, _ voters: Quorum) {
        let wasAsked = download?.id == id
        if wasAsked { download = nil }
        guard role == .follower || role == .unattached, id.offset > highWatermark,
            wasAsked || id.offset > log.endOffset
        else { return }
        let ticket = log.reset(to: id, voters: voters)
        effects.add(.resetLog(to: id, ticket))
        advanceHighWatermark(to: id.offset)
        fetching.notBefore = now
    }
}
