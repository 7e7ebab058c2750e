internal import LogStorage
internal import RaftConsensus
internal import RecordFormat
internal import SystemIO

/// `quorum-state`, which has no checksum, and dmq's copy of it, which has one. The copy is written second,
/// and both are synced before the node acts. So the file is ahead of the copy after a crash between the two
/// writes, or after Kafka or an earlier release has run; it is never behind.
struct StoredElectionState: Sendable {
    private(set) var file: QuorumState?
    private(set) var copy: QuorumState?
    /// Why the file cannot be right. `file` is then the copy.
    private(set) var fault: String?

    /// Both files have just been written.
    init(_ state: QuorumState) { (file, copy) = (state, state) }

    init(reading folder: MetadataFolder, exists: Bool) throws(IOError) {
        copy = try folder.read(.electionState).map(Self.state)
        let name = QuorumStateFile.name
        let bytes = try folder.bytes(of: name) ?? []
        file = try? QuorumStateFile.parse(bytes, path: name)
        if let file {
            if let copy, !Self.mayFollow(file, copy) { fault = "\(name) contradicts its checksummed copy" }
            if copy != nil, !QuorumStateFile.hasAllFields(bytes) { fault = "\(name) lacks a field" }
        } else if exists || copy != nil {
            fault = "\(name) is missing or cannot be read"
        }
        if fault != nil { file = copy }
    }

    /// The state on which both files agree.
    var confirmed: QuorumState? { file == copy ? file : nil }

    /// The state with which the node can neither vote twice in an epoch nor name a wrong leader.
    func promise(of replica: ReplicaKey, _ log: RaftLogView, hasLostRecords: Bool) -> QuorumPromise {
        if let confirmed { return QuorumPromise(confirmed) }
        let quorum = log.voters.quorum
        guard quorum.contains(replica) else {
            // No leader adopts the epoch of an observer, so one that is too high would isolate this node.
            return QuorumPromise(epoch: RaftEpoch((copy ?? file)?.leaderEpoch ?? LeaderEpoch(0)))
        }
        if let file { return QuorumPromise(epoch: RaftEpoch(file.leaderEpoch), voted: replica) }
        // Raft answers the unusable epoch by skipping all epochs in which this node may have voted.
        let mayHaveVoted = log.endOffset > 0 && quorum.voters.count > 1 && !hasLostRecords
        return QuorumPromise(epoch: mayHaveVoted ? RaftEpoch(.max) : 0)
    }

    /// Writes and syncs both files.
    static func write(_ state: QuorumState, in folder: MetadataFolder) throws(StateFileError) {
        try QuorumStateFile(directory: folder.path, folder.fileSystem).write(state)
        let disk = (state.votedDirectoryID ?? .unassigned).rawValue
        let ids = [state.leaderEpoch.rawValue, state.leaderID ?? -1, state.votedID ?? -1].map { Int64($0) }
        do {
            let halves = [disk.high, disk.low].map { Int64(bitPattern: $0) }
            try folder.overwrite(.electionState, ids + halves).sync(.data)
        } catch {
            throw .io(error)
        }
    }

    private static func state(_ numbers: [Int64]) -> QuorumState {
        let ids = numbers.map { $0 < 0 ? nil : Int32(clamping: $0) }
        let disk = DirectoryID(
            UniqueID(high: UInt64(bitPattern: numbers[3]), low: UInt64(bitPattern: numbers[4])))
        return QuorumState(
            leaderID: ids[1], leaderEpoch: LeaderEpoch(ids[0] ?? 0), votedID: ids[2],
            votedDirectoryID: disk == .unassigned ? nil : disk)
    }

    private static func mayFollow(_ later: QuorumState, _ earlier: QuorumState) -> Bool {
        if later.leaderEpoch != earlier.leaderEpoch { return later.leaderEpoch > earlier.leaderEpoch }
        if let disk = later.votedDirectoryID, later.votedID == nil || disk != earlier.votedDirectoryID ?? disk
        {
            return false
        }
        return [(later.leaderID, earlier.leaderID), (later.votedID, earlier.votedID)].allSatisfy {
            $0 == nil || $1 == nil || $0 == $1
        }
    }
}
