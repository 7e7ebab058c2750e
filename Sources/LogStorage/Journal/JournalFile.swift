internal import Base
internal import SystemIO

/// The file of a journal: creates it, extends it with zeros, writes frames and removes it, all through the
/// append queue.
///
/// Frames only overwrite blocks that were written before. Such a write changes no metadata of the file
/// system, so it is durable with one request to the disk.
final class JournalFile: AppendCompletionHandler {
    /// What the file reports to its journal.
    enum Event: UInt64 { case nameSynced, grown, frameWritten, removed }

    let salt = SystemRandom.seed()
    private(set) var ring = JournalRing()
    var frame = FrameBuilder()
    private(set) var isWriting = false
    /// Cleared by the journal when it drops the file. Not weak, which would slow down every append.
    unowned(unsafe) var journal: Journal?

    private let file: any File
    private let names: any OpenDirectory
    private let fileSystem: any FileSystem
    private unowned let queue: any AppendQueue
    private let stepByteCount: Int
    private var hasName = false
    private var byteCount = 0
    private var isGrowing = false
    private var isUnlinked = false
    private var requestCount = 0

    /// Creates the file. It takes frames after the events `nameSynced` and `grown`.
    init(in directory: LogDirectory, queue: any AppendQueue, stepByteCount: Int) throws(IOError) {
        fileSystem = directory.fileSystem
        self.queue = queue
        self.stepByteCount = stepByteCount
        names = try fileSystem.openDirectory(directory.path)
        file = try fileSystem.open(directory.nextJournalPath(), .createSynced)
        requestCount += 1
        queue.sync(directory: names, Self.token(.nameSynced), self)
        grow()
    }

    var path: String { file.path }
    var isCreated: Bool { hasName && byteCount > 0 }
    var isIdle: Bool { requestCount == 0 }

    /// Extends the file by one step, unless that is under way.
    func grow() {
        guard !isGrowing else { return }
        isGrowing = true
        let zeros = IOBuffer(byteCount: max(stepByteCount, IOBuffer.alignedByteCount))
        if byteCount == 0 { JournalFormat.storeFileHeader(salt: salt, in: zeros) }
        write([BufferSlice(zeros, 0..<stepByteCount)], at: byteCount, .grown)
    }

    /// Seals `frame` and queues its write.
    /// - Returns: its position in the file.
    func writeFrame(sequence: UInt64, firstLiveSequence: UInt64) -> Int {
        isWriting = true
        let position = ring.allocate(JournalFormat.padded(frame.byteCount))
        frame.seal(salt: salt, sequence: sequence, firstLiveSequence: firstLiveSequence)
        write(frame.sealed, at: position, .frameWritten)
        return position
    }

    /// Lets later frames overwrite those before the frame at `position`.
    func release(before position: Int) { ring.release(before: position) }

    private func write(_ slices: [BufferSlice], at position: Int, _ event: Event) {
        requestCount += 1
        queue.write(slices, to: file, at: Int64(position), thenSync: true, Self.token(event), self)
    }

    /// Removes the file. That is durable with the event `removed`.
    func remove() throws(IOError) {
        if !isUnlinked { try SegmentSwap.removeIfPresent(file.path, fileSystem) }
        isUnlinked = true
        requestCount += 1
        queue.sync(directory: names, Self.token(.removed), self)
    }

    private static func token(_ event: Event) -> CompletionToken { CompletionToken(rawValue: event.rawValue) }

    func appendQueue(completed stage: AppendEvent, _ token: CompletionToken, failure: IOError?) {
        guard stage == .synced || failure != nil, let event = Event(rawValue: token.rawValue) else { return }
        requestCount -= 1
        switch event {
        case .nameSynced: hasName = failure == nil
        case .grown:
            isGrowing = false
            if failure == nil {
                byteCount += stepByteCount
                ring.end = byteCount
            }
        case .frameWritten: isWriting = false
        case .removed: break
        }
        journal?.handle(event, failure: failure)
    }
}
