internal import Base
internal import CLinux
internal import Glibc
internal import Synchronization

/// A file of the kernel's.
public final class PosixFile: File {
    /// Whether sendfile has refused this file, so that it is read and sent instead.
    let refusesSendfile = Atomic(false)
    /// The result of `device`; 0 before its first use.
    private let knownDevice = Atomic<UInt64>(0)
    /// The bytes written since the last sync; only counted if the disk is disturbed.
    private let unsyncedByteCount = Atomic(0)
    private let probeWindows = ProbeWindows()
    public let path: String
    private let owned: OwnedDescriptor
    /// Whether the descriptor may be written. The kernel answers EBADF to a write on a read-only descriptor,
    /// which the gate takes for a bug; so the question is answered here, before it.
    let isWritable: Bool
    let syncMethod: SyncMethod
    let disturbed: DisturbedDisk?

    init(
        path: String, descriptor: consuming OwnedDescriptor, isWritable: Bool, syncMethod: SyncMethod = .data,
        disturbed: DisturbedDisk? = nil
    ) {
        self.disturbed = disturbed
        self.syncMethod = syncMethod
        self.path = path
        owned = descriptor
        self.isWritable = isWritable
    }

    deinit { probeWindows.unmapAll() }

    /// The kernel's number for the file, valid for as long as this object lives; for sendfile and for rings.
    public var descriptor: Int32 { owned.rawValue }

    public func byteCount() throws(IOError) -> Int64 { Int64(try status().st_size) }

    public func isNamed(_ path: String) -> Bool {
        guard let own = try? status() else { return true }
        var named = stat()
        do {
            _ = try SystemCall.run(.stat, path) { stat(path, &named) }
        } catch {
            return error.errno != .noSuchFile && error.errno != .notADirectory
        }
        return named.st_ino == own.st_ino && named.st_dev == own.st_dev
    }

    /// The number of the device that holds the file; 0 if the kernel does not tell.
    var device: UInt64 {
        if knownDevice.load(ordering: .relaxed) == 0, let found = try? status().st_dev {
            knownDevice.store(UInt64(found), ordering: .relaxed)
        }
        return knownDevice.load(ordering: .relaxed)
    }

    private func status() throws(IOError) -> stat {
        var result = stat()
        _ = try SystemCall.run(.stat, path) { fstat(descriptor, &result) }
        return result
    }

    public func read(into buffer: IOBuffer, _ range: Range<Int>, at position: Int64) throws(IOError) -> Int {
        invariant(
            range.lowerBound >= 0 && range.upperBound <= buffer.byteCount,
            "read into \(range) of a buffer of \(buffer.byteCount) bytes")
        var count = 0
        while count < range.count {
            let start = buffer.base + (range.lowerBound + count)
            let got = try SystemCall.run(.read, path) {
                pread(descriptor, start, range.count - count, off_t(position) + count)
            }
            if got == 0 { break }
            count += got
        }
        return count
    }

    public func write(_ slices: [BufferSlice], at position: Int64) throws(IOError) {
        try checkWritable(.write)
        var cursor = WriteCursor(slices)
        if let disturbed {
            disturbed.waitToWrite()
            unsyncedByteCount.add(cursor.remaining, ordering: .relaxed)
            if syncMethod == .byWrite { waitForDisturbedSync() }
        }
        var place = position
        while cursor.remaining > 0 {
            let written = try SystemCall.run(.write, path) {
                withUnsafeTemporaryAllocation(of: iovec.self, capacity: WriteCursor.vectorsPerCall) {
                    vectors in
                    let count = cursor.fill(vectors, from: slices)
                    return pwritev(descriptor, vectors.baseAddress, Int32(count), off_t(place))
                }
            }
            // A regular file never takes zero bytes without an error; going round for ever would hide that it
            // did.
            if written == 0 { throw IOError(.write, path, .inputOutput) }
            cursor.advance(by: written, in: slices)
            place += Int64(written)
        }
    }

    func waitForDisturbedSync() {
        disturbed?.waitToSync()
        waitForModelledSync()
    }

    func waitForModelledSync() {
        disturbed?.waitForVolume(
            byteCount: unsyncedByteCount.exchange(0, ordering: .relaxed),
            changesMetadata: syncMethod != .byWrite)
    }

    func checkWritable(_ operation: IOOperation) throws(IOError) {
        if !isWritable { throw IOError(operation, path, .badDescriptor) }
    }

    public func truncate(to byteCount: Int64) throws(IOError) {
        _ = try SystemCall.run(.truncate, path) { ftruncate(descriptor, off_t(byteCount)) }
    }

    public func allocate(_ range: Range<Int64>) throws(IOError) {
        let number = descriptor
        try allocate(range) { fallocate(number, 0, off_t(range.lowerBound), range.count) }
    }

    /// - Parameter call: fallocate, or a test that refuses.
    func allocate(_ range: Range<Int64>, _ call: () -> Int32) throws(IOError) {
        try checkWritable(.allocate)
        if range.isEmpty { return }
        do {
            _ = try SystemCall.run(.allocate, path, call)
        } catch  where error.errno.meansNotOffered {
            throw IOError(.allocate, path, .notSupported)
        }
    }

    public func sync(_ kind: SyncKind) throws(IOError) {
        waitForDisturbedSync()
        _ = try SystemCall.run(.sync, path) {
            switch kind {
            case .data: fdatasync(descriptor)
            case .full: fsync(descriptor)
            }
        }
    }

    public func map(byteCount: Int, _ access: MapAccess) throws(IOError) -> MappedRegion {
        // Touching a mapped page past the end of the file fails the mapping with SIGBUS: refuse it here.
        let fileByteCount = try self.byteCount()
        if byteCount < 0 || Int64(byteCount) > fileByteCount {
            throw IOError(.map, path, .invalidArgument)
        }
        return try PosixMapping.region(
            descriptor: descriptor, path: path, byteCount: byteCount, access, disturbed: disturbed)
    }

    public func advise(_ advice: AccessAdvice, _ range: Range<Int64>) {
        let number =
            switch advice {
            case .sequential: POSIX_FADV_SEQUENTIAL
            case .random: POSIX_FADV_RANDOM
            case .willNeed: POSIX_FADV_WILLNEED
            case .dontNeed: POSIX_FADV_DONTNEED
            }
        // A hint that is not taken changes nothing that the caller relies on.
        _ = posix_fadvise(descriptor, off_t(range.lowerBound), range.count, number)
    }

    public func isCached(_ range: Range<Int64>) -> Bool {
        if range.isEmpty { return true }
        return probeWindows.isResident(range, of: descriptor)
            ?? !PageResidency.wouldWait(forEndsOf: range, of: descriptor)
    }

    public func discardCache(from position: Int64) -> IOError? {
        // The kernel keeps a folio that lies only partly in the range.
        let start = off_t(position - position % Self.largestFolioByteCount)
        // Unlike fdatasync, this does not flush the device, so it costs nothing for an unmodified file. Where
        // it has no effect, modified pages stay in the cache, and the next sync writes them or fails.
        let errno = SystemCall.once { sync_file_range(descriptor, start, 0, Self.writeAndWait) }
        _ = posix_fadvise(descriptor, start, 0, POSIX_FADV_DONTNEED)
        guard let errno, !errno.meansNotOffered else { return nil }
        return IOError(.sync, path, errno)
    }

    /// What one page of a page table maps: 2 MiB with pages of 4 KiB, and 512 MiB with pages of 64 KiB.
    private static let largestFolioByteCount = Int64(
        PageResidency.pageByteCount / 8 * PageResidency.pageByteCount)
    /// SYNC_FILE_RANGE_WAIT_BEFORE, SYNC_FILE_RANGE_WRITE and SYNC_FILE_RANGE_WAIT_AFTER.
    private static let writeAndWait: UInt32 = 7
}
