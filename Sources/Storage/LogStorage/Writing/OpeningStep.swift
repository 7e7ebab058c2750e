internal import Base
internal import RecordFormat
internal import SystemIO

/// Opens the active segment again after the `FileCache` has closed it.
final class OpeningStep: LogStep {
    /// Whether a file that was removed while it was closed is replaced by an empty one, for a repair.
    private let restoresFile: Bool
    private var copy: SegmentFiles?

    var kind: StepKind { .open }

    init(restoresFile: Bool = false) { self.restoresFile = restoresFile }

    func begin(_ log: PartitionLog) -> Bool {
        if log.writer.active.isOpen { return false }
        copy = log.writer.active.segment.files.copy(in: log.place.copy())
        return true
    }

    func perform() throws {
        guard let copy else { return }
        if restoresFile, copy.openedFile == nil {
            copy.openedFile = try copy.place.fileSystem.open(copy.path, .createOrOpen)
        }
        try copy.resume()
        _ = try copy.file()
    }

    func finish(_ log: PartitionLog, failure: LogError?) {
        guard failure == nil, let copy = copy.take() else { return }
        let files = log.writer.active.segment.files
        // A reader may have opened some of it meanwhile.
        if files.openedFile == nil { files.openedFile = copy.openedFile }
        if files.state == .suspended {
            files.indexes = copy.indexes?.copy(in: log.place)
            files.handle(.resumed)
        }
        invariant(log.writer.active.isOpen, "\(files.path) is still closed")
        // Otherwise the journal would let producers open segments faster than the disk can sync them.
        if log.directory.fileBudget.exceeds(.closing) { log.writer.durability.skipJournalOnce() }
    }
}

/// Gives an empty active segment new files, for a repair. Such a segment cannot be rolled and swapped.
final class RenewalStep: LogStep {
    private let then: () -> Void
    private var target: (place: LogPlace, baseOffset: Offset, configuration: LogConfiguration)?
    private var created: SegmentFiles?

    var kind: StepKind { .renew }

    /// - Parameter then: is called if the segment has got new files.
    init(then: @escaping () -> Void) { self.then = then }

    func begin(_ log: PartitionLog) -> Bool {
        let segment = log.writer.active.segment
        target = (log.place.copy(), segment.baseOffset, log.configuration)
        return segment.byteCount == 0
    }

    func perform() throws {
        guard let (place, baseOffset, configuration) = target else { return }
        let names = try place.openDirectory()
        let files = try SegmentFiles.create(place, baseOffset, configuration)
        try files.file().sync(.data)
        try names.sync()
        created = files
    }

    func finish(_ log: PartitionLog, failure: LogError?) {
        log.writer.active.noteTrimmed()
        log.writer.noteAllocated(0, wanted: .max)
        guard let created = created.take() else { return }
        let segment = LogSegment(empty: created.copy(in: log.place), now: log.lane.now)
        _ = log.segments.replace(log.segments.count - 1..<log.segments.count, with: segment)
        log.writer.activate(ActiveSegment(segment))
        then()
    }
}
