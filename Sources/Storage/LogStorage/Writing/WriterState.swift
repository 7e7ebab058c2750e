/// The state of a `LogWriter`. `next(after:)` is the table of transitions.
enum WriterState: CaseIterable {
    /// No step is under way. What is queued begins at the end of the turn, at the latest.
    case ready
    /// A step has begun, and its result has not come back yet.
    case running
    /// The log is new. It waits for its name to be free, or for the syncs of its files.
    case held
    /// A write within an append has failed. The next flush reports that, because the caller of the append
    /// does not know its offsets yet.
    case failing
    /// An owed step was refused, as by a full disk. The next change of the log begins it again.
    case stalled
    /// The disk has failed. Nothing more is written or becomes durable.
    case failed
    /// The log is closed, or has left the lane.
    case closed

    enum Event: CaseIterable {
        case stepBegan, stepEnded
        case holdBegan, holdEnded
        case earlyWriteFailed
        /// A refusal has emptied the queue.
        case queueDropped
        /// A refusal has left only owed steps in the queue.
        case stalled
        case retried
        case diskFailed
        case closed
    }

    /// Nil if the event must not happen in this state.
    @inline(__always)
    func next(after event: Event) -> WriterState? {
        switch (self, event) {
        case (.ready, .stepBegan): .running
        case (.running, .stepEnded): .ready

        case (.ready, .holdBegan): .held
        case (.held, .holdEnded): .ready

        case (.ready, .earlyWriteFailed): .failing
        case (.ready, .queueDropped), (.failing, .queueDropped): .ready
        case (.ready, .stalled), (.failing, .stalled): .stalled
        case (.stalled, .retried): .ready

        case (.failed, .diskFailed), (.closed, .diskFailed): nil
        case (_, .diskFailed): .failed
        case (_, .closed): .closed
        default: nil
        }
    }
}
