internal import Base
internal import LogStorage
internal import SystemIO

/// Writes `quorum-state`: on another thread if it has one, because an election may come before a hanging disk
/// is detected.
final class QuorumStateWriter {
    /// Nil: the lane writes.
    var submit: FileWorker.Submit?
    /// Whether another thread writes the file now.
    private(set) var isWriting = false
    /// What the disk has.
    var stored: StoredElectionState
    /// The write that waits for the running one.
    private var next: (() -> Void)?
    private let folder: MetadataFolder
    private var directory: LogDirectory { folder.directory }

    init(_ folder: MetadataFolder, stored: StoredElectionState) {
        self.folder = folder
        self.stored = stored
    }

    /// Whether the disk has the epoch and the vote of `state` already. Raft need not wait for such a write:
    /// the vote keeps the node from voting again in that epoch, and it can learn the leader from the others.
    func onlyAddsLeader(_ state: QuorumState) -> Bool {
        guard submit != nil, !isWriting, let known = stored.confirmed, known.votedID != nil else {
            return false
        }
        return (known.leaderEpoch, known.votedID, known.votedDirectoryID) == (
            state.leaderEpoch, state.votedID, state.votedDirectoryID
        )
    }

    /// An I/O error fails the log directory. At most one write may wait for another.
    /// - Parameter done: called on the lane when `state` is durable, or with the error.
    func write(_ state: QuorumState, done: @escaping (StateFileError?) -> Void) {
        if isWriting {
            next = { [unowned self] in write(state, done: done) }
            return
        }
        let failure = Locked<StateFileError?>(nil)
        let work: @Sendable () -> Void = { [folder, directory] in
            directory.activity.measure {
                do throws(StateFileError) { try StoredElectionState.write(state, in: folder) } catch {
                    failure.withLock { $0 = error }
                }
            }
        }
        let finish = { [self] in
            isWriting = false
            let error = failure.withLock { $0 }
            if case .io(let reason)? = error { directory.fail(reason) }
            if error == nil { stored = StoredElectionState(state) }
            let waiting = next.take()
            done(error)
            if error == nil { waiting?() }
        }
        guard let submit else {
            work()
            return finish()
        }
        isWriting = true
        submit(directory, work, finish)
    }
}
