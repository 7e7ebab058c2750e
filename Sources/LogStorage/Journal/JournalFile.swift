internal import Base
internal import SystemIO

/// The file of a journal: creates and extends it, writes frames through the append queue, and removes it.
///
/// From the second lap of the ring on, frames overwrite written blocks. That changes no metadata of the file
/// system, so it is the cheapest durable write. Filling the file with zeros in advance would make the first
/// lap as cheap, but those writes delay frames by more than they save.
final class JournalFile: AppendCompletionHandler {
    /// What the file reports to its journal.
    enum Event: UInt64 { case nameSynced, headerWritten, frameWritten, removed }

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
    private var hasHeader = false
    private(set) var byteCount = 0
    private var isUnlinked = false
    private var requestCount = 0

    /// Creates the file. It takes frames after the events `nameSynced` and `headerWritten`, and `grow`.
    init(in directory: LogDirectory, queue: any AppendQueue, stepByteCount: Int) throws(IOError) {
        fileSystem = directory.fileSystem
        self.queue = queue
        self.stepByteCount = stepByteCount
        names = try fileSystem.openDirectory(directory.path)
        file = try fileSystem.open(directory.nextJournalPath(), .createSynced)
        requestCount += 1
        queue.sync(directory: names, Self.token(.nameSynced), self)
        let header = IOBuffer(byteCount: IOBuffer.alignedByteCount)
        JournalFormat.storeFileHeader(salt: salt, in: header)
        write([BufferSlice(header, 0..<JournalFormat.blockByteCount)], at: 0, .headerWritten)
    }

    var path: String { file.path }
    var isCreated: Bool { hasName && hasHeader }
    var isIdle: Bool { requestCount == 0 }

    /// Allocates one more step. No write may be in flight: the file system would wait for it.
    func grow() throws(IOError) {
        do {
            try file.allocate(Int64(byteCount)..<Int64(byteCount + stepByteCount))
        } catch  where error.errno == .notSupported {
            // The frames extend the file.
        }
        byteCount += stepByteCount
        ring.end = byteCount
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
        case .headerWritten: hasHeader = failure == nil
        case .frameWritten: isWriting = false
        case .removed: break
        }
        journal?.handle(event, failure: failure)
    }
}
