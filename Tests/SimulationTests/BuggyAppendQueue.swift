import Base
import RecordFormat
import SimulationKit
import SystemIO

@testable import LogStorage

/// The faults of a journal that `JournalSimulation` must find.
enum PlantedJournalBug: CaseIterable {
    /// A frame counts as durable when it is only written.
    case earlyAcknowledgement
    /// A checkpoint retires frames without syncing their segments.
    case earlyReuse
    /// Revocations name no log, so a replay writes over a truncation.
    case replayOverTruncation
}

/// Plants a bug from outside the journal, by changing its requests on their way to the disk.
final class BuggyAppendQueue: AppendQueue {
    let name = "buggy"
    private let queue: SimulatedAppendQueue
    private let bug: PlantedJournalBug

    init(_ queue: SimulatedAppendQueue, _ bug: PlantedJournalBug) {
        self.queue = queue
        self.bug = bug
    }

    var pendingCount: Int { queue.pendingCount }

    func write(
        _ slices: [BufferSlice], to file: any File, at position: Int64, thenSync: Bool,
        _ token: CompletionToken, _ handler: any AppendCompletionHandler
    ) {
        var handler = handler
        if handler is JournalFile, token.rawValue == JournalFile.Event.frameWritten.rawValue {
            if bug == .earlyAcknowledgement { handler = EarlySync(handler) }
            if bug == .replayOverTruncation { Self.misdirectRevocations(in: slices[0].buffer) }
        }
        queue.write(slices, to: file, at: position, thenSync: thenSync, token, handler)
    }

    func sync(_ file: any File, _ token: CompletionToken, _ handler: any AppendCompletionHandler) {
        guard bug == .earlyReuse, let commit = handler as? GroupCommit,
            commit.journaled?.isCheckpointed == false, !commit.hasUnsyncedFiles,
            commit.syncedEndOffset == commit.writtenEndOffset
        else { return queue.sync(file, token, handler) }
        queue.write([], to: file, at: 0, thenSync: false, token, EarlySync(handler))
    }

    func sync(directory: any OpenDirectory, _ token: CompletionToken, _ handler: any AppendCompletionHandler)
    {
        queue.sync(directory: directory, token, handler)
    }

    func submit() { queue.submit() }

    func poll(waitNanoseconds: UInt64?) -> Int { queue.poll(waitNanoseconds: waitNanoseconds) }

    /// Gives each revocation of a sealed frame another partition. JournalFormat.swift has the positions.
    private static func misdirectRevocations(in frame: IOBuffer) {
        func byte(at position: Int) -> UInt8 { UInt8(frame.bigEndianUInt32(at: position - 3) & 0xFF) }
        func store(_ value: UInt32, at position: Int) {
            var bytes = frame.mutableBytes(position..<position + 4)
            bytes.storeBytes(of: value.bigEndian, toByteOffset: 0, as: UInt32.self)
        }
        let end = Int(frame.bigEndianUInt32(at: 32))
        var entry = JournalFormat.frameHeaderByteCount
        while entry < end {
            if byte(at: entry) == JournalEntry.Kind.revocation.rawValue { store(999, at: entry + 1) }
            let rest = Int(byte(at: entry + 45)) + Int(frame.bigEndianUInt32(at: entry + 41))
            entry += JournalFormat.entryHeaderByteCount + rest
        }
        store(CRC32C.checksum(frame.bytes(JournalFormat.checkedStart..<end)), at: 4)
    }

    /// Reports a completed write as a completed sync.
    private final class EarlySync: AppendCompletionHandler {
        private let handler: any AppendCompletionHandler

        init(_ handler: any AppendCompletionHandler) { self.handler = handler }

        func appendQueue(completed event: AppendEvent, _ token: CompletionToken, failure: IOError?) {
            if event == .written { handler.appendQueue(completed: .synced, token, failure: failure) }
        }
    }
}
