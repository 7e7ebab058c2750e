internal import CLinux
internal import Glibc

/// Opens a pipe that no child inherits.
func openPipe(for operation: IOOperation) throws(IOError) -> (reader: Int32, writer: Int32) {
    var ends: [Int32] = [-1, -1]
    _ = try SystemCall.run(operation, "pipe") { pipe2(&ends, O_CLOEXEC) }
    return (ends[0], ends[1])
}
