internal import Base
internal import SystemIO

/// A pool of files from deleted segments, reused for new segments.
///
/// A reused file already has its disk blocks, and often its cached pages. That halves the cost of a sync and
/// doubles the append rate.
///
/// Each file is overwritten with zeros and synced before reuse. Otherwise recovery could parse old bytes as
/// records, for example a batch that a client embedded in a record value. Zeroing costs as much disk
/// bandwidth as the records did, but runs on a background thread.
///
/// Pooled files are named `recycled-<number>` in the log directory. Startup removes any that are left.
final class RecycledFiles: @unchecked Sendable {
    // @unchecked: mutable state is behind `state`, a lock.
    private struct State: Sendable {
        var entries: [Claim] = []
        var byteCount: Int64 = 0
        var nextNumber = 0
    }

    /// A file that was moved into the pool. It can be reused once `prepare` has zeroed it.
    struct Claim: Sendable {
        fileprivate let path: String
        fileprivate let byteCount: Int64
    }

    static let namePrefix = "recycled-"
    private let directoryPath: String
    private let fileSystem: any FileSystem
    private let limitByteCount: Int64
    private let state = Locked(State())

    init(directoryPath: String, fileSystem: any FileSystem, limitByteCount: Int64) {
        self.directoryPath = directoryPath
        self.fileSystem = fileSystem
        self.limitByteCount = limitByteCount
    }

    /// Bytes held for reuse.
    var byteCount: Int64 { state.withLock { $0.byteCount } }

    /// Moves the file at `path` into the pool if the pool has space. The file must have no readers left.
    /// - Returns: the claim to pass to `prepare`; nil if the file was not moved.
    func claim(_ path: String) -> Claim? {
        guard limitByteCount > 0, let byteCount = try? fileSystem.attributes(of: path)?.byteCount else {
            return nil
        }
        let target: String? = state.withLock { state in
            guard byteCount > 0, state.byteCount + byteCount <= limitByteCount else { return nil }
            state.byteCount += byteCount
            state.nextNumber += 1
            return "\(directoryPath)/\(Self.namePrefix)\(state.nextNumber)"
        }
        guard let target else { return nil }
        do {
            try fileSystem.rename(path, to: target)
        } catch {
            state.withLock { $0.byteCount -= byteCount }
            return nil
        }
        return Claim(path: target, byteCount: byteCount)
    }

    /// Zeroes a claimed file and makes it available for reuse. Removes the file if that fails.
    func prepare(_ claim: Claim) {
        do {
            try clear(claim)
        } catch {
            state.withLock { $0.byteCount -= claim.byteCount }
            try? fileSystem.remove(claim.path)
            return
        }
        state.withLock { $0.entries.append(claim) }
    }

    /// Overwrites the file with zeros and syncs it. Its blocks stay allocated and written.
    private func clear(_ claim: Claim) throws(IOError) {
        let file = try fileSystem.open(claim.path, .readWrite)
        let zeros = IOBuffer.forJob(byteCount: Int(min(claim.byteCount, Self.pieceByteCount)))
        var position: Int64 = 0
        while position < claim.byteCount {
            let byteCount = min(Int64(zeros.byteCount), claim.byteCount - position)
            try file.write([BufferSlice(zeros, 0..<Int(byteCount))], at: position)
            position += byteCount
        }
        try file.sync(.data)
    }

    private static let pieceByteCount: Int64 = 1 << 20

    /// Renames a pooled file of at most `segmentByteCount` bytes to `path`, for a new segment.
    /// - Returns: true if `path` is now such a file, filled with zeros.
    func give(to path: String, segmentByteCount: Int) -> Bool {
        let entry: Claim? = state.withLock { state in
            guard let fit = state.entries.firstIndex(where: { $0.byteCount <= Int64(segmentByteCount) })
            else { return nil }
            state.byteCount -= state.entries[fit].byteCount
            return state.entries.remove(at: fit)
        }
        guard let entry else { return false }
        do {
            try fileSystem.rename(entry.path, to: path)
            return true
        } catch {
            try? fileSystem.remove(entry.path)
            return false
        }
    }

    /// Removes the pooled files to free disk space.
    func removeAll() {
        let entries = state.withLock { state in
            defer { state.entries = [] }
            // Files that `prepare` is still zeroing are not in `entries`, and stay in `byteCount`.
            for entry in state.entries { state.byteCount -= entry.byteCount }
            return state.entries
        }
        for entry in entries { try? fileSystem.remove(entry.path) }
    }

    /// Removes the pooled files of an earlier process, because some may not have been zeroed.
    func removeLeftovers() {
        guard let names = try? fileSystem.contents(ofDirectory: directoryPath) else { return }
        for entry in names where entry.kind == .regular && entry.name.hasPrefix(Self.namePrefix) {
            try? fileSystem.remove("\(directoryPath)/\(entry.name)")
        }
    }
}
