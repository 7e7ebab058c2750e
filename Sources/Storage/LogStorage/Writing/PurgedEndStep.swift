internal import Base
internal import RecordFormat

/// Replaces the file of a log's purged end offset, before the appends that rely on it. See
/// CleaningState.swift.
final class PurgedEndStep: LogStep {
    let kind: StepKind
    private let offset: Offset
    /// The offset in the file. A swap of compacted segments raises it too.
    private let stored: Locked<Offset>
    private let place: LogPlace

    init(_ offset: Offset, lowers: Bool, _ stored: Locked<Offset>, in place: LogPlace) {
        kind = lowers ? .lowerPurgedEnd : .raisePurgedEnd
        (self.offset, self.stored, self.place) = (offset, stored, place.copy())
    }

    func begin(_ log: PartitionLog) -> Bool { true }

    func perform() throws {
        let before = stored.withLock { $0 }
        guard kind == .lowerPurgedEnd ? offset < before : offset > before else { return }
        try place.write(purgedEndOffset: offset)
        stored.withLock { [offset] in $0 = offset }
    }

    func finish(_ log: PartitionLog, failure: LogError?) {
        guard failure != nil, !kind.isOwed else { return }
        // The next append with a gap has to raise it again.
        log.cleaning.purgedEndOffset = min(log.cleaning.purgedEndOffset, stored.withLock { $0 })
    }
}
