/// The state of a transactional ID, with Kafka's names and numbers.
///
///     from                to               when
///     Empty               Empty            InitProducerId
///     Empty, CompleteX    Ongoing          the first partition is added
///     Empty, CompleteX    PrepareAbort     a client of transaction version 2 aborts an empty transaction
///     Ongoing             Ongoing          another partition is added
///     Ongoing             PrepareCommit    the client commits
///     Ongoing             PrepareAbort     the client aborts, the transaction times out, or another
///                                          producer takes over the ID
///     PrepareCommit       CompleteCommit   all partitions have the marker
///     PrepareAbort        CompleteAbort    all partitions have the marker
///     CompleteX           Empty            InitProducerId
///     Empty, CompleteX    Dead             the unused ID expires
///
/// Once a Prepare state is in the log, the outcome is final: any later coordinator completes it.
public enum TransactionState: Int8, CaseIterable, Sendable {
    case empty = 0
    case ongoing, prepareCommit, prepareAbort, completeCommit, completeAbort, dead
    /// A state that Kafka holds in memory while it fences a producer. dmq never enters this state, because it
    /// fences a producer with a single append.
    case prepareEpochFence

    /// The state's name in Kafka, as in DescribeTransactions and ListTransactions.
    public var name: String {
        switch self {
        case .empty: "Empty"
        case .ongoing: "Ongoing"
        case .prepareCommit: "PrepareCommit"
        case .prepareAbort: "PrepareAbort"
        case .completeCommit: "CompleteCommit"
        case .completeAbort: "CompleteAbort"
        case .dead: "Dead"
        case .prepareEpochFence: "PrepareEpochFence"
        }
    }

    /// Whether the commit or abort is decided and its markers are being written.
    var isPrepared: Bool { self == .prepareCommit || self == .prepareAbort }
    /// Whether no transaction is ongoing or being completed.
    var isIdle: Bool { self == .empty || self == .completeCommit || self == .completeAbort }

    func mayBecome(_ next: TransactionState) -> Bool {
        switch (self, next) {
        case (.empty, .empty), (.empty, .ongoing), (.empty, .prepareAbort), (.empty, .dead),
            (.ongoing, .ongoing), (.ongoing, .prepareCommit), (.ongoing, .prepareAbort),
            (.prepareCommit, .completeCommit), (.prepareAbort, .completeAbort),
            (.completeCommit, .empty), (.completeCommit, .ongoing), (.completeCommit, .prepareAbort),
            (.completeCommit, .dead), (.completeAbort, .empty), (.completeAbort, .ongoing),
            (.completeAbort, .prepareAbort), (.completeAbort, .dead):
            true
        default: false
        }
    }
}
