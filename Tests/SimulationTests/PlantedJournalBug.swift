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
    /// A frame says that the frames in flight before it are durable.
    case hiddenOverlap

    var symptom: String {
        switch self {
        case .earlyAcknowledgement, .earlyReuse: "acknowledged record is lost"
        case .replayOverTruncation: "record has returned"
        case .hiddenOverlap: "damage"
        }
    }

    /// Changes a frame on its way to the disk.
    func plant(in frame: JournalFrame, _ fileSystem: any FileSystem) throws {
        switch self {
        case .earlyAcknowledgement:
            guard let file = frame.file else { return }
            let directory = LogDirectory(path: LogLayout.parent(of: file.path), fileSystem: fileSystem)
            let cached = try fileSystem.open(file.path, .readWrite)
            frame.file = JournalFile(
                cached, frameFiles: [cached], salt: file.salt,
                try fileSystem.openDirectory(directory.path), directory)
        case .replayOverTruncation:
            frame.awaitEntries()
            Self.misdirectRevocations(in: frame.buffer, end: frame.byteCount)
        case .hiddenOverlap: frame.numbers.durableSequence = frame.numbers.sequence - 1
        case .earlyReuse: break
        }
    }

    /// Gives each revocation of a frame another partition. JournalFormat.swift has the positions.
    private static func misdirectRevocations(in frame: IOBuffer, end: Int) {
        var entry = JournalFormat.frameHeaderByteCount
        while entry < end {
            if frame.byte(at: entry) == JournalEntry.Kind.revocation.rawValue {
                frame.storeBigEndian(999, at: entry + 1)
            }
            let rest = Int(frame.byte(at: entry + 45)) + Int(frame.bigEndianUInt32(at: entry + 41))
            entry += JournalFormat.entryHeaderByteCount + rest
        }
    }
}

/// Plants `earlyReuse`: skips the syncs of a checkpoint.
final class BuggyAppendQueue: AppendQueue {
    let name = "buggy"
    private let queue: SimulatedAppendQueue

    init(_ queue: SimulatedAppendQueue) { self.queue = queue }

    var pendingCount: Int { queue.pendingCount }

    func write(
        _ slices: [BufferSlice], to file: any File, at position: Int64, thenSync: Bool,
        _ token: CompletionToken, _ handler: any AppendCompletionHandler
    ) {
        queue.write(slices, to: file, at: position, thenSync: thenSync, token, handler)
    }

    func sync(_ file: any File, _ token: CompletionToken, _ handler: any AppendCompletionHandler) {
        guard let log = handler as? LogDurability,
            log.journaled?.isCheckpointed == false, !log.progress.hasUnsyncedFiles,
            log.syncedEndOffset == log.writtenEndOffset
        else { return queue.sync(file, token, handler) }
        queue.write([], to: file, at: 0, thenSync: false, token, EarlySync(handler))
    }

    func sync(directory: any OpenDirectory, _ token: CompletionToken, _ handler: any AppendCompletionHandler)
    {
        queue.sync(directory: directory, token, handler)
    }

    var threadUse: DiskThreadUse { queue.threadUse }

    func perform(
        _ job: any DiskJob, onDevice device: UInt64, _ token: CompletionToken,
        _ handler: any AppendCompletionHandler
    ) {
        queue.perform(job, onDevice: device, token, handler)
    }

    func submit() { queue.submit() }

    func poll(waitNanoseconds: UInt64?) -> Int { queue.poll(waitNanoseconds: waitNanoseconds) }

    /// Reports a completed write as a completed sync.
    private final class EarlySync: AppendCompletionHandler {
        private let handler: any AppendCompletionHandler

        init(_ handler: any AppendCompletionHandler) { self.handler = handler }

        func appendQueue(completed event: AppendEvent, _ token: CompletionToken, failure: IOError?) {
            if event == .written { handler.appendQueue(completed: .synced, token, failure: failure) }
        }
    }
}
