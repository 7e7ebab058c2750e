internal import Glibc

/// How a `PosixFile` is made durable.
enum SyncMethod {
    /// fdatasync.
    case data
    /// fsync: the file is a directory.
    case directory
    /// The file was opened with O_DSYNC, so a completed write needs no further call.
    case byWrite

    /// Syncs on the calling thread, and returns the kernel's error.
    func sync(_ descriptor: Int32) -> Errno? {
        do throws(IOError) {
            _ = try SystemCall.run(.sync, "") {
                self == .directory ? fsync(descriptor) : fdatasync(descriptor)
            }
            return nil
        } catch {
            return error.errno
        }
    }

    /// The failure that the kernel's error of a sync stands for; nil if it is none.
    func failure(_ errno: Errno, path: String) -> IOError? {
        switch self {
        case .data, .byWrite: SystemCall.failure(.sync, path, errno)
        // Some file systems, such as shared folders of virtual machines, have no sync of directories: names
        // are as durable there as they can be.
        case .directory: errno == .invalidArgument ? nil : SystemCall.failure(.syncDirectory, path, errno)
        }
    }
}
