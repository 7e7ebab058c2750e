internal import CLinux
internal import Glibc

/// Asks the kernel whether pages of a file are in the page cache.
///
/// mincore(2) is used because it starts no I/O, does not count pages whose read is still in flight, and works
/// on all kernels and file systems. cachestat(2) counts such pages and sees nothing through overlayfs, and a
/// read with RWF_NOWAIT can start the kernel's read-ahead.
enum PageResidency {
    static let pageByteCount = Int(sysconf(Int32(_SC_PAGESIZE)))
    /// The most pages of one call of mincore, so that its result fits on the stack.
    private static let pagesPerCall = 1024
    /// RWF_NOWAIT.
    private static let noWait: Int32 = 8

    /// Whether all pages of mapped memory are resident; nil if the kernel does not tell.
    /// - Parameter base: the start of a page.
    static func isResident(_ base: UnsafeMutableRawPointer, byteCount: Int) -> Bool? {
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: pagesPerCall) { flags -> Bool? in
            var done = 0
            while done < byteCount {
                let count = min(byteCount - done, pagesPerCall * pageByteCount)
                if SystemCall.once({ mincore(base + done, count, flags.baseAddress) }) != nil { return nil }
                var page = 0
                while page * pageByteCount < count {
                    if flags[page] & 1 == 0 { return false }
                    page += 1
                }
                done += count
            }
            return true
        }
    }

    /// Whether a read of the range's first or last byte would wait for the disk. For sandboxes that refuse
    /// mincore. False if the file system does not tell.
    static func wouldWait(forEndsOf range: Range<Int64>, of descriptor: Int32) -> Bool {
        wouldWait(at: range.lowerBound, descriptor) || wouldWait(at: range.upperBound - 1, descriptor)
    }

    private static func wouldWait(at position: Int64, _ descriptor: Int32) -> Bool {
        var byte: UInt8 = 0
        return withUnsafeMutablePointer(to: &byte) { target in
            var vector = iovec(iov_base: target, iov_len: 1)
            let answer = SystemCall.answer(.read) { preadv2(descriptor, &vector, 1, off_t(position), noWait) }
            return answer == -Int(EAGAIN)
        }
    }
}
