internal import Base
internal import RecordFormat
internal import SystemIO

// A segment belongs to its lane. Another thread therefore works on a *twin*, a second object for the same
// files, whose results the lane adopts.
extension LogSegment {
    /// Makes a twin of the active segment, to be sealed while this object is only read. The twin takes over
    /// the upkeep. It lacks the transaction index, whose sealing touches no file.
    func makeTwin() -> LogSegment {
        invariant(!isSealed && !isSuspended && unwrittenAborts.isEmpty, "\(filePath) is not ready for a roll")
        extendDigests()
        health.revision += 1
        let twin = LogSegment(
            baseOffset: baseOffset, place: LogPlace(directory: place.directory, path: place.path),
            byteCount: byteCount, allocatedByteCount: allocatedByteCount, isSealed: false,
            createdMilliseconds: createdMilliseconds)
        twin.openedFile = openedFile
        twin.openedOffsetIndex = openedOffsetIndex?.copy()
        twin.openedTimeIndex = openedTimeIndex?.copy()
        twin.knownLargestTimestamp = knownLargestTimestamp
        twin.health.digests = health.digests
        twin.upkeep = upkeep.take()
        return twin
    }

    /// Takes over from the result of `makeTwin`, however far its sealing has got.
    /// - Parameter syncs: takes the file of the transaction index.
    func adoptSealing(of twin: LogSegment, deferring syncs: FileSyncs?) {
        adoptIndexes(of: twin)
        upkeep = twin.upkeep
        // Without the syncs of the roll its directory has failed.
        guard twin.isSealed, let syncs else { return }
        sealTransactionIndex(deferring: syncs)
        isSealed = true
    }

    /// Takes over the files of a new segment that another thread has created for this one.
    func adoptFiles(of created: LogSegment) {
        openedFile = created.openedFile
        adoptIndexes(of: created)
        openedTransactionIndex = created.openedTransactionIndex
        openedTransactionIndex?.wasRenamed(to: .log(place, .transactionIndex, baseOffset))
    }

    private func adoptIndexes(of twin: LogSegment) {
        (openedOffsetIndex, openedTimeIndex) = (twin.openedOffsetIndex, twin.openedTimeIndex)
        openedOffsetIndex?.wasRenamed(to: .log(place, .offsetIndex, baseOffset))
        openedTimeIndex?.wasRenamed(to: .log(place, .timeIndex, baseOffset))
        allocatedByteCount = twin.allocatedByteCount
        health.digests = twin.health.digests
        health.revision += 1
    }
}
