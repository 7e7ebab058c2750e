public import Base
public import SystemIO

/// Whether a read of a log may wait for the disk.
public struct DiskAccess: Sendable {
    public let isBlocking: Bool
    /// In monotonic nanoseconds.
    public let now: UInt64
    let trustNanoseconds: UInt64
    /// Whether even batches that were just written are verified.
    private(set) var verifiesAll = false
    /// Whether a read returns its first batch even if that exceeds the size limit. If not, it returns no
    /// slice then, and does not verify the batch.
    public var mayExceedLimit = true

    /// The same access for a reader that builds lasting state from the batches, such as a new replica.
    public var verifying: DiskAccess {
        var access = self
        access.verifiesAll = true
        return access
    }

    /// The read waits for the disk where it has to: for recovery, tools and background work.
    public static var blocking: DiskAccess { DiskAccess(isBlocking: true, now: 0, trustNanoseconds: 0) }

    /// The read throws `LogError.notInMemory` instead of waiting.
    /// - Parameter trustNanoseconds: see `ReadBudget.trustNanoseconds`.
    public static func memoryOnly(
        now: UInt64, trustNanoseconds: UInt64 = ReadBudget.trustNanoseconds
    ) -> DiskAccess {
        DiskAccess(isBlocking: false, now: now, trustNanoseconds: trustNanoseconds)
    }

    /// Until when something that is in memory now is assumed to stay there.
    var expiry: UInt64 { now &+ trustNanoseconds }
}

/// Work for another thread that brings parts of a log into the page cache, so that a read can be repeated
/// without waiting. Call `begin` on the log's lane, `run` on any thread, then `finish` on the lane.
///
/// It passes nothing but the page cache to the lane, and changes no file unless it waits for an
/// `IndexRebuild`. The log may therefore be truncated, compacted or deleted meanwhile.
public final class DiskRead: @unchecked Sendable {
    // @unchecked: `run` uses only `steps` and `directory`, which never change; segments are used on the lane.

    enum Step {
        case load(any File, Range<Int64>)
        case drop(any File, Range<Int64>)
        /// Opens a file, which caches its name and inode, and loads its first bytes.
        case open(path: String, byteCount: Int64)
        /// Opens an index and loads its first and last entry, which are checked when the lane opens it.
        case openIndex(path: String)
        /// Does file work of the log ahead of its turn, or waits for it.
        case finish(OnceJob)
    }

    /// What `run` has achieved.
    public struct Outcome: Sendable {
        /// The bytes that came from the disk.
        public var byteCount = 0
        public var failure: IOError?
        /// Bytes were no longer cached right after they were read, so loading them again would not help.
        public var wasEvicted = false

        /// The outcome of a load that had nothing to do.
        public init() {}
    }

    public let directory: LogDirectory
    private let steps: [Step]
    private let segments: [LogSegment]
    /// The part of `segments` that the steps load; nil if they load records.
    private let part: SegmentCache.Part?
    /// The records that the steps load.
    private let range: Range<Int64>

    private var rebuild: IndexRebuild?

    /// Enough for the first or last entry of any index.
    private static let entryByteCount: Int64 = 64

    init(_ steps: [Step], for part: SegmentCache.Part, of segments: [LogSegment]) {
        directory = segments[0].place.directory
        self.steps = steps
        self.segments = segments
        self.part = part
        range = 0..<0
    }

    convenience init(awaiting rebuild: IndexRebuild, of segment: LogSegment) {
        self.init([.finish(rebuild.job)], for: .files, of: [segment])
        self.rebuild = rebuild
    }

    /// - Parameter dropped: ranges to remove from the page cache first.
    init(
        _ range: Range<Int64>, of file: any File, _ segment: LogSegment, dropping dropped: [Range<Int64>] = []
    ) {
        directory = segment.place.directory
        steps = dropped.map { .drop(file, $0) } + [.load(file, range)]
        segments = [segment]
        part = nil
        self.range = range
    }

    /// The bytes of records that it loads.
    public var byteCount: Int { range.count }

    /// Records that the load is under way, so that its bytes count as those of a backfill.
    public func begin(_ access: DiskAccess) {
        if part != nil { for segment in segments { segment.files.verifiedIndexes = 0 } }
        if range.isEmpty { return }
        segments[0].distrustOffsets(from: range.lowerBound)
        let backfill = segments[0].cache.backfill ?? Backfill()
        segments[0].cache.backfill = backfill
        backfill.noteLoad(range, access)
    }

    /// Records that the lane may use the files that `run` has opened.
    public func finish(_ outcome: Outcome, _ access: DiskAccess) {
        rebuild?.finish()
        if let (name, _) = outcome.failure.flatMap({ LogError.io($0).damagedFile }),
            let segment = segments.first(where: { $0.baseOffset == name.baseOffset }),
            !segment.health.faults.contains(where: { $0.positions.overlaps(range) })
        {
            segment.suspect()
        }
        guard let part, outcome.failure == nil else { return }
        for segment in segments { segment.cache.trust(part, access) }
    }

    /// Reads from the disk as its `DiskScheduler` allows.
    /// - Parameter pause: waits for that many nanoseconds; returns false to cancel the rest.
    public func run(_ timeSource: any TimeSource, pause: (UInt64) -> Bool) -> Outcome {
        var outcome = Outcome()
        do throws(IOError) {
            for step in steps where pause(0) {
                guard let (file, ranges) = try prepare(step) else { continue }
                for range in ranges {
                    try directory.scheduler.load(
                        range, of: file, for: .backlog, timeSource, wait: pause, &outcome)
                }
            }
        } catch {
            outcome.failure = error
        }
        return outcome
    }

    /// - Returns: the ranges that are left to load for the step.
    private func prepare(_ step: Step) throws(IOError) -> (any File, [Range<Int64>])? {
        switch step {
        case .load(let file, let range): return (file, [range])
        case .drop(let file, let range):
            file.advise(.dontNeed, range)
            return nil
        case .finish(let job):
            switch job.finish() {
            case nil: return nil
            case .io(let error): throw error
            case .corrupt(let path, _, _): throw IOError(.read, path, .inputOutput)
            default: throw IOError(.open, directory.path, .tooManyOpenFiles)
            }
        case .open(let path, let byteCount):
            guard let file = try open(path) else { return nil }
            return (file, [0..<min(byteCount, try file.byteCount())])
        case .openIndex(let path):
            guard let file = try open(path) else { return nil }
            let end = try file.byteCount()
            return (file, [0..<min(Self.entryByteCount, end), max(end - Self.entryByteCount, 0)..<end])
        }
    }

    /// Nil if the file is missing or no descriptor is left. The lane finds that out without waiting.
    private func open(_ path: String) throws(IOError) -> (any File)? {
        do {
            return try directory.fileSystem.open(path, .read)
        } catch {
            if error.errno == .noSuchFile || error.meansNoHandle { return nil }
            throw error
        }
    }
}
