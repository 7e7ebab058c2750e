internal import RecordFormat

/// The state of a `PartitionLog`. `next(after:)` is the table of transitions.
enum LogState: CaseIterable {
    /// The log has never been changed, and its files are not durable; see `PendingLogCreation`.
    case new
    /// A `SavingStep` makes them durable.
    case saving
    /// The files are as a clean shutdown has left them, so checkpoints and the next shutdown skip them.
    case untouched
    case changed
    case closed

    enum Event: CaseIterable {
        case changeBegan
        case saved
        case closed
    }

    /// Nil if the event changes nothing in this state.
    func next(after event: Event) -> LogState? {
        switch (self, event) {
        case (.new, .changeBegan): .saving
        case (.saving, .saved): .changed
        case (.untouched, .changeBegan): .changed
        case (.closed, .closed): nil
        case (_, .closed): .closed
        default: nil
        }
    }

    var isUnsaved: Bool { self == .new || self == .saving }
}

/// The offsets that limit what readers of a log see.
struct LogBounds {
    private(set) var logStartOffset = Offset.zero
    /// The log start offset that clients are told. With tiered storage it may be below `logStartOffset`.
    private(set) var earliestOffset = Offset.zero
    /// Whether the configuration has a `remoteTier`.
    private(set) var isTiered = false
    var highWatermark: Offset

    /// Call it also when the configuration has changed.
    mutating func start(at offset: Offset, _ configuration: LogConfiguration) {
        (logStartOffset, earliestOffset, isTiered) = (offset, offset, configuration.remoteTier != nil)
        if let tier = configuration.remoteTier, tier.startOffset < tier.endOffset {
            earliestOffset = tier.startOffset
        }
    }

    init(startingAt offset: Offset, _ configuration: LogConfiguration) {
        highWatermark = offset
        start(at: offset, configuration)
    }
}
