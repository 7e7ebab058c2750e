import CBaseline

/// The kernel's counts of a cluster's I/O. Each is nil if the kernel does not provide it.
struct KernelCounts {
    /// `syscr` and `syscw` of `/proc/PID/io`. They include sendfile, but not send, recv or io_uring.
    var readsAndWrites: UInt64?
    /// The packets of all processes on the loopback interface.
    var packets: UInt64?

    func growth(since earlier: KernelCounts) -> KernelCounts {
        func growth(_ count: (KernelCounts) -> UInt64?) -> UInt64? {
            guard let now = count(self), let before = count(earlier), now >= before else { return nil }
            return now - before
        }
        return KernelCounts(readsAndWrites: growth(\.readsAndWrites), packets: growth(\.packets))
    }
}

extension KernelCounts {
    init(of nodes: [OpaquePointer]) {
        let calls = nodes.compactMap { UInt64(exactly: dmq_child_reads_and_writes($0)) }
        readsAndWrites = calls.count == nodes.count ? calls.reduce(0, +) : nil
        packets = UInt64(exactly: dmq_loopback_packets())
    }
}
