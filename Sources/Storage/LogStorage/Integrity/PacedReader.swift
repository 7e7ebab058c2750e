internal import Base
internal import SystemIO

/// Reads a segment for a check or a repair. Unreadable pages come back as zeros, so that a scan can go on
/// behind them.
final class PacedReader {
    /// Is called after each read with its size, and with the pause that `DiskScheduler` asks for. Waits, and
    /// returns false to cancel the work.
    typealias Pause = (_ byteCount: Int, _ nanoseconds: UInt64) -> Bool

    let file: any File
    let buffer = IOBuffer.forJob(byteCount: DiskScheduler.pieceByteCount)
    /// The error of an unreadable page.
    private(set) var failure: IOError?
    /// Below this position the bytes are read from the disk even if they are cached.
    var uncachedEnd: Int64 = 0
    private let pace: (scheduler: DiskScheduler, timeSource: any TimeSource, pause: Pause)?

    private static let pageByteCount: Int64 = 4096

    /// A reader without pauses, for recovery.
    init(_ file: any File) {
        self.file = file
        pace = nil
    }

    init(_ file: any File, _ scheduler: DiskScheduler, _ timeSource: any TimeSource, pause: @escaping Pause) {
        self.file = file
        pace = (scheduler, timeSource, pause)
    }

    /// As `File.read`. Leaves the page cache as it was, so that recent records are not evicted.
    func read(into buffer: IOBuffer, _ range: Range<Int>, at position: Int64) throws(IOError) -> Int {
        guard let (scheduler, timeSource, pause) = pace, !range.isEmpty else {
            return try readPages(into: buffer, range, at: position)
        }
        let piece = position..<position + Int64(range.count)
        let start = timeSource.monotonicNanoseconds()
        let wasCached = file.isCached(piece)
        if wasCached, piece.upperBound <= uncachedEnd { file.advise(.dontNeed, piece) }
        let count = try readPages(into: buffer, range, at: position)
        if !wasCached, piece.upperBound <= uncachedEnd { file.advise(.dontNeed, piece) }
        let rest = scheduler.pause(
            after: .scrub, byteCount: count, start: start, now: timeSource.monotonicNanoseconds())
        guard pause(count, rest) else { throw IOError(.read, file.path, .canceled) }
        return count
    }

    private func readPages(into buffer: IOBuffer, _ range: Range<Int>, at position: Int64) throws(IOError)
        -> Int
    {
        do {
            return try file.read(into: buffer, range, at: position)
        } catch {
            guard error.meansUnreadable else { throw error }
        }
        var done = 0
        while done < range.count {
            let at = position + Int64(done)
            let size = min(Int(Self.pageByteCount - at % Self.pageByteCount), range.count - done)
            let start = range.lowerBound + done
            do {
                let count = try file.read(into: buffer, start..<start + size, at: at)
                if count < size { return done + count }
            } catch {
                guard error.meansUnreadable else { throw error }
                failure = error
                buffer.copy(BufferSlice(IOBuffer(copying: [UInt8](repeating: 0, count: size))), to: start)
            }
            done += size
        }
        return done
    }
}
