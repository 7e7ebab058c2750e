internal import Base
internal import Glibc

/// A lock file that a process holds until it ends, however it ends.
///
/// The kernel keeps two kinds of locks, which do not see each other, so both are taken:
///
/// | kind | also taken by |
/// | --- | --- |
/// | record lock of the whole file (fcntl) | Kafka, by Java's `FileChannel.tryLock` |
/// | flock(2) | dmq up to release ff5658d |
///
/// The record lock belongs to the open file (F_OFD_SETLK). A classic one belongs to the process and is lost
/// as soon as any descriptor of the file is closed. Both conflict with each other.
///
/// The file holds the process ID of the holder as text, for the error message of a second process.
final class PosixDirectoryLock: DirectoryLock {
    let descriptor: OwnedDescriptor

    init(_ path: String, mode: mode_t) throws(IOError) {
        let opened = try PosixFileSystem.openDescriptor(.lock, path, O_RDWR | O_CREAT, mode: mode)
        let number = opened.rawValue
        // Network file systems and sandboxes support one kind, both or none.
        let refusal = Self.refusal { () throws(IOError) in try Self.lockRecord(number, path) }
        let other = Self.refusal { () throws(IOError) in try Self.lockFile(number, path) }
        if refusal?.errno == .wouldBlock || refusal?.errno == .accessDenied || other?.errno == .wouldBlock {
            throw IOError(.lock, "\(path) (held by process \(Self.holder(number)))", .busy)
        }
        if let refusal, other != nil { throw refusal }
        var text = Array("\(getpid())\n".utf8)
        let byteCount = text.count
        _ = try SystemCall.run(.lock, path) { ftruncate(number, 0) }
        _ = try SystemCall.run(.lock, path) { pwrite(number, &text, byteCount, 0) }
        descriptor = opened
    }

    /// Unlocks before the descriptor is closed. Both locks belong to the open file, and a child process that
    /// was forked a moment ago shares it until it executes its program.
    deinit {
        var range = Self.wholeFile
        range.l_type = Int16(F_UNLCK)
        _ = fcntl(descriptor.rawValue, Self.setOpenFileLock, &range)
        _ = flock(descriptor.rawValue, LOCK_UN)
    }

    static func isHeld(_ path: String) -> Bool {
        let number = open(path, O_RDONLY | O_CLOEXEC)
        if number < 0 { return false }
        defer { close(number) }
        return recordLock(of: number) != nil
    }

    /// The record lock that another open file has.
    private static func recordLock(of descriptor: Int32) -> flock? {
        var range = wholeFile
        let known = try? SystemCall.run(.lock, "lock file") { fcntl(descriptor, getOpenFileLock, &range) }
        return known != nil && range.l_type != Int16(F_UNLCK) ? range : nil
    }

    private static func refusal(_ lock: () throws(IOError) -> Void) -> IOError? {
        do {
            try lock()
            return nil
        } catch {
            return error
        }
    }

    // <fcntl.h> declares them only under _GNU_SOURCE.
    private static let getOpenFileLock: Int32 = 36
    private static let setOpenFileLock: Int32 = 37

    /// A write lock from the first byte to the end of the file, however long it grows.
    private static var wholeFile: flock {
        var range = flock()
        range.l_type = Int16(F_WRLCK)
        range.l_whence = Int16(SEEK_SET)
        return range
    }

    private static func lockRecord(_ descriptor: Int32, _ path: String) throws(IOError) {
        var range = wholeFile
        do throws(IOError) {
            _ = try SystemCall.run(.lock, path) { fcntl(descriptor, setOpenFileLock, &range) }
        } catch {
            guard error.errno == .invalidArgument else { throw error }
            // Some sandboxes know classic record locks only. This process opens the file once, so nothing
            // closes a second descriptor of it.
            range = wholeFile
            _ = try SystemCall.run(.lock, path) { fcntl(descriptor, F_SETLK, &range) }
        }
    }

    private static func lockFile(_ descriptor: Int32, _ path: String) throws(IOError) {
        _ = try SystemCall.run(.lock, path) { flock(descriptor, LOCK_EX | LOCK_NB) }
    }

    /// The process that holds the lock: the kernel knows it for classic record locks, as Kafka's. Otherwise
    /// it is in the file; `unknown` while the holder has not written it yet.
    private static func holder(_ descriptor: Int32) -> String {
        if let range = recordLock(of: descriptor), range.l_pid > 0 { return "\(range.l_pid)" }
        return withUnsafeTemporaryAllocation(byteCount: 20, alignment: 1) { room in
            let answer = try? SystemCall.run(.read, "lock file") {
                pread(descriptor, room.baseAddress, room.count, 0)
            }
            let count = answer ?? 0
            let digits = room[..<count].prefix { $0 >= UInt8(ascii: "0") && $0 <= UInt8(ascii: "9") }
            return digits.isEmpty ? "unknown" : String(decoding: digits, as: UTF8.self)
        }
    }
}
