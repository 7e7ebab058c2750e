internal import Base
internal import SystemIO

// The writes of a log's tail. `TailSchedule` lists their occasions.
extension GroupCommit {
    /// Makes room in the tail for an append. Its blocks must be preallocated, so that a full disk cannot
    /// refuse records that are already acknowledged.
    /// - Returns: false if the append has to be written now.
    func reserveTail(for extent: SegmentExtent, _ journaled: JournaledLog) -> Bool {
        guard extent.byteCount <= journaled.journal.shared.options.deferredByteCount,
            extent.position + Int64(extent.byteCount) <= segment.allocatedByteCount
        else { return false }
        if tail.hasRoom(for: extent.byteCount) { return true }
        let tails = journaled.journal.tails
        // Some copy-on-write file systems accept a preallocation and reserve nothing.
        guard journaled.takesEntries, tails.retryTime == nil, !disk.directory.isShortOfSpace,
            let view = tail.grow(for: extent, of: file, in: tails.memory)
        else { return false }
        segment.tail = view
        tails.add(journaled)
        return true
    }

    /// The file has the tail on return. A write in flight is not awaited, because it has the same bytes.
    func writeTail() throws(IOError) {
        mayDeferWrite = false
        if let (bytes, position) = tail.contents { try file.write([bytes], at: position) }
        dropTail()
    }

    func dropTail() {
        guard tail.removeAll() else { return }
        segment.tail = nil
        isTailRefused = false
    }

    var canQueueTail: Bool { tail.write == nil && journaled?.journal.tails.retryTime == nil }

    func writeTailInBackground() {
        // Nothing is read from a failed directory, and its journal keeps the records for the next start.
        if disk.directory.failure != nil { return dropTail() }
        if canQueueTail { queueTail(newToken(), thenSync: false) }
    }

    func queueTail(_ token: CompletionToken, thenSync: Bool) {
        guard let queue, let (bytes, position) = tail.contents else { return }
        tail.beginWrite(token)
        disk.tailWriteCount += 1
        queue.write([bytes], to: file, at: position, thenSync: thenSync, token, self)
    }

    func finishTailWrite(_ error: IOError?, ticketIndex: Int?) {
        endTailWrite(hasSucceeded: error == nil)
        isTailRefused = error != nil && !tail.isEmpty
        if let error {
            guard error.meansNoRoom else { return fail(error) }
            // The records are acknowledged, so they stay in memory and in the journal until there is room.
            _ = disk.directory.writeFailed(error)
            journaled?.journal.tails.noteFullDisk()
            guard let ticketIndex else { return }
            progress.voidTicket(at: ticketIndex)
            completeSync(at: ticketIndex)
        } else if ticketIndex == nil {
            journaled?.resumeWaits()
        }
    }

    /// The write in flight has completed, or its completion will be ignored.
    func endTailWrite(hasSucceeded: Bool) {
        guard tail.write != nil else { return }
        tail.endWrite(hasSucceeded: hasSucceeded)
        disk.tailWriteCount -= 1
        if tail.isEmpty { return dropTail() }
        if let journaled { journaled.journal.tails.add(journaled) }
    }
}
