internal import RecordFormat

/// One change of a log's files in the queue of its `LogWriter`.
///
/// A step has three parts. `begin` and `finish` run on the lane. `perform` runs in between, wherever the
/// `StepExecutor` decides, and uses only what `begin` has copied into the step.
protocol LogStep: AnyObject {
    var kind: StepKind { get }
    /// The bytes of the appends that the step writes, or makes room for.
    var byteCount: Int { get }

    /// Is called when all earlier steps and appends of the log have ended.
    /// - Returns: false if there is nothing to do any more.
    func begin(_ log: PartitionLog) throws(LogError) -> Bool

    /// Changes the files. An error counts as a failed write of the log directory.
    func perform() throws

    /// Takes over the results, also those of a step that has failed halfway. A step that is dropped because
    /// an earlier one has failed gets neither `begin` nor `perform`, but this call with that failure.
    func finish(_ log: PartitionLog, failure: LogError?)
}

extension LogStep {
    var byteCount: Int { 0 }
}

/// What a step does, and what follows from that.
enum StepKind: String, CaseIterable {
    /// Makes the folder and the first segment of a new log.
    case create
    /// Makes those files durable, before the log's first change.
    case save
    /// Opens the active segment after the `FileCache` has closed it.
    case open
    case allocate
    /// Gives allocated blocks back.
    case trim
    case write
    case roll
    /// Gives an empty active segment new files.
    case renew
    /// Derives the producer state from the files.
    case replay
    /// The same after a repair. The log can go on with its old state if this fails.
    case replayForRepair
    case truncate
    /// Cuts off what a refused write may have left.
    case discard
    /// Raises the purged end offset in its file.
    case raisePurgedEnd
    case lowerPurgedEnd

    /// Whether the log's state in memory relies on the step. A refusal then leaves it in the queue, and the
    /// log takes no appends until it has succeeded.
    var isOwed: Bool {
        self == .save || self == .replay || self == .truncate || self == .discard || self == .lowerPurgedEnd
    }

    /// Whether the step uses files that retention, compaction and checkpoints change too.
    var sharesFiles: Bool {
        switch self {
        case .replay, .replayForRepair, .truncate, .discard, .raisePurgedEnd, .lowerPurgedEnd: true
        case .create, .save, .open, .allocate, .trim, .write, .roll, .renew: false
        }
    }
}
