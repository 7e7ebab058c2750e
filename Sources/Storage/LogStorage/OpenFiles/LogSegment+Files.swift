internal import RecordFormat
internal import SystemIO

// Closing a segment's files and mappings. They are opened again on demand.
extension LogSegment {
    /// The units of the `FileBudget` that the segment holds.
    var claimCount: Int { (claim == nil ? 0 : 1) + (openedTransactionIndex?.claim == nil ? 0 : 1) }

    func noteOpened() { if claim == nil { claim = FileClaim(place, baseOffset) } }

    /// Whether the open files may be the only way to the segment's records.
    var needsOpenFile: Bool { isBeingRenamed || health.needsOpenFile && openedFile != nil }

    var mayRelease: Bool { isSealed && !needsOpenFile }

    /// Whether a `LogSlice` or a sync holds the file too, so that closing it would free no descriptor.
    func isFileShared() -> Bool {
        guard openedFile != nil else { return false }
        // Move the reference into one optional variable. `guard var` would add a second reference, and the
        // uniqueness check would always fail.
        var file: AnyObject? = openedFile
        openedFile = nil
        defer { openedFile = file as? any File }
        return !isKnownUniquelyReferenced(&file)
    }

    /// Closes the files of a segment that takes no appends.
    func releaseFiles() {
        closeFile()
        isBeingRenamed = false
        openedOffsetIndex = nil
        openedTimeIndex = nil
        openedTransactionIndex = nil
    }

    private func closeFile() {
        if isFileShared() { mayBeHeld = true }
        (openedFile, claim) = (nil, nil)
        health.verifiedIndexes = 0
    }

    /// Closes a sealed segment that recovery has passed, if files are scarce. No `FileCache` knows it yet.
    func releaseAfterScan() {
        if mayRelease, place.directory.fileBudget.exceeds(.recovery) { releaseFiles() }
    }

    /// Closes the files of the active segment, which must be durable. Its index objects stay, because the
    /// sizes of their files do not show the numbers of entries.
    func suspend() {
        extendDigests()
        openedOffsetIndex?.unmap()
        openedTimeIndex?.unmap()
        // Its entries were in the heap, so its pages may have left the page cache long ago.
        if openedTransactionIndex?.claim != nil { cache.distrust(.transactionIndex) }
        openedTransactionIndex?.close()
        closeFile()
        isSuspended = true
    }

    /// Maps the indexes again after `suspend`.
    @inline(__always)
    func resume() throws(IOError) { if isSuspended { try mapIndexes() } }

    private func mapIndexes() throws(IOError) {
        noteOpened()
        try openedOffsetIndex?.mapAgain()
        try openedTimeIndex?.mapAgain()
        isSuspended = false
    }
}
