internal import Base
public import SystemIO

/// The journals of a process, one for each log directory. All its lanes must use the same instance.
public final class Journals: Sendable {
    private let options: JournalOptions
    private let makeRunner: @Sendable () -> any DiskJobRunner
    private let journals = Locked<[Journal]>([])

    /// - Parameter makeRunner: makes what writes one journal; by default threads of its own.
    public init(
        options: JournalOptions = JournalOptions(), makeRunner: (@Sendable () -> any DiskJobRunner)? = nil
    ) {
        self.options = options
        // One thread for each frame in flight, and one for chores.
        self.makeRunner = makeRunner ?? { DiskJobThreads(name: "dmq-journal", limit: FramePacer.depth + 1) }
    }

    deinit { for journal in journals.withLock({ $0 }) { journal.runner.stop(waits: false) } }

    /// The journal gets a file and threads only when it is needed.
    func journal(of directory: LogDirectory) -> Journal {
        journals.withLock { journals in
            if let known = journals.first(where: { $0.directory === directory }) { return known }
            journals.append(Journal(directory, options: options, runner: makeRunner()))
            return journals[journals.count - 1]
        }
    }
}
