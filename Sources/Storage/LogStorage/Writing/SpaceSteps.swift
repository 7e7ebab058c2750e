internal import Base
internal import RecordFormat
internal import SystemIO

/// Preallocates space in the active segment. Neither write nor sync then has to allocate, and the lane may
/// write there itself.
///
/// A lack of space does not fail the step, but has the log directory refuse further appends. Those that are
/// queued already may still fit, which their write finds out.
final class AllocationStep: LogStep {
    /// From the size that the file needs to the size that it should get.
    private let size: ClosedRange<Int64>
    let byteCount: Int
    private var target: (file: any File, directory: LogDirectory, usesReserve: Bool)?
    private var allocatedByteCount: Int64 = 0
    private var claim: SpaceClaim?

    var kind: StepKind { .allocate }

    init(_ size: ClosedRange<Int64>, for byteCount: Int, _ claim: consuming SpaceClaim) {
        (self.size, self.byteCount) = (size, byteCount)
        self.claim = consume claim
    }

    func begin(_ log: PartitionLog) -> Bool {
        let active = log.writer.active
        allocatedByteCount = active.allocatedByteCount
        target = (active.file, log.directory, log.configuration.usesReserve)
        if allocatedByteCount < size.lowerBound { return true }
        // The segment has got a recycled file.
        finish(log, failure: nil)
        return false
    }

    func perform() throws {
        claim = nil
        guard let (file, directory, usesReserve) = target,
            directory.admitsAllocation(usingReserve: usesReserve)
        else { return }
        do throws(IOError) {
            do throws(IOError) {
                try allocate(upTo: size.upperBound, in: file, directory)
            } catch  where error.meansNoRoom {
                try allocate(upTo: size.lowerBound, in: file, directory)
            }
        } catch {
            if error.errno == .notSupported { return directory.noteAllocationUnsupported() }
            guard error.meansNoRoom else { throw error }
            directory.noteFull()
        }
    }

    private func allocate(upTo end: Int64, in file: any File, _ directory: LogDirectory) throws(IOError) {
        invariant(end > allocatedByteCount, "an allocation up to byte \(end) adds nothing")
        try file.allocate(allocatedByteCount..<end)
        directory.noteAllocation(end - exchange(&allocatedByteCount, with: end))
    }

    func finish(_ log: PartitionLog, failure: LogError?) {
        claim = nil
        log.writer.noteAllocated(allocatedByteCount, wanted: size.upperBound)
    }
}

/// Gives the preallocated end of the active segment back to a disk that is short of space.
final class TrimStep: LogStep {
    private var target: (file: (any File)?, baseOffset: Offset, byteCount: Int64, place: LogPlace)?

    var kind: StepKind { .trim }

    func begin(_ log: PartitionLog) -> Bool {
        let segment = log.writer.active.segment
        target = (segment.files.openedFile, segment.baseOffset, segment.byteCount, log.place.copy())
        return true
    }

    func perform() throws {
        guard let (opened, baseOffset, byteCount, place) = target else { return }
        let file = try opened ?? place.fileSystem.open(place.filePath(.log, baseOffset), .readWrite)
        try RecordRemoval.trim(file, of: baseOffset, to: byteCount, in: place)
    }

    func finish(_ log: PartitionLog, failure: LogError?) {
        log.writer.active.noteTrimmed()
        log.writer.noteAllocated(log.writer.active.allocatedByteCount, wanted: .max)
    }
}
