/// What was asked of the kernel when it refused; the names are those of the calls' manual pages.
public enum IOOperation: String, Sendable {
    case open, close, read, write, sync, truncate, allocate, map, unmap, stat, list, rename, remove,
        createDirectory
    case removeDirectory, syncDirectory, lock, space, sendfile, advise, ring, socket, bind, listen, accept,
        connect
    case receive, send, socketOption, epoll, eventDescriptor, thread, limit, usage, resolve, signal, process
}

/// A failed operation: what, on what, and why.
public struct IOError: Error, Hashable, Sendable, CustomStringConvertible {
    public let operation: IOOperation
    /// The file, directory or address, as the caller named it.
    public let subject: String
    public let errno: Errno

    public init(_ operation: IOOperation, _ subject: String, _ errno: Errno) {
        self.operation = operation
        self.subject = subject
        self.errno = errno
    }

    /// The process or the system has no descriptor left, or the process no room for another mapping. Nothing
    /// was opened, nothing has changed, and it may be tried again.
    public var meansNoHandle: Bool {
        errno == .tooManyOpenFiles || errno == .systemFileLimit || lacksMapping
    }

    /// The disk is full, and nothing that was written before is lost. A sync for which there was no room does
    /// not count: after a failed fsync, written pages may never reach the disk.
    public var meansNoRoom: Bool { errno.meansNoSpace && operation != .sync && operation != .syncDirectory }

    /// Mappings are counted, too: vm.max_map_count.
    public var lacksMapping: Bool { operation == .map && errno == .noMemory }

    public var description: String { "\(operation.rawValue) \(subject): \(errno)" }
}
