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
    private let folder: MetadataFolder
    private var directory: LogDirectory { folder.directory }

    init(_ folder: MetadataFolder, stored: StoredElectionState) {
        self.folder = folder
        self.stored = stored
    }

    /// An I/O error fails the log directory. Writes may not overlap.
    /// - Parameter done: called on the lane when `state` is durable, or with the error.
    func write(_ state: QuorumState, done: @escaping (StateFileError?) -> Void) {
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
            done(error)
        }
        guard let submit else {
            work()
            return finish()
        }
        isWriting = true
        submit(directory, work, finish)
    }
}
