internal import Base
internal import CLinux
internal import Glibc

/// Moves the densely used parts of malloc's heaps to huge pages (decision 0134). With thousands of
/// partitions, a batch otherwise misses the processor's cache of address translations several times.
///
/// It needs Linux 6.1, and does nothing where the administrator has switched transparent huge pages off.
public struct HugePages {
    /// The huge pages that the current pass has still to look at, by their addresses.
    private var pending: [UInt] = []
    /// The resident memory at the last pass, or a smaller amount since.
    private var knownByteCount = 0

    static let byteCount: UInt = 2 << 20
    /// glibc begins each heap except the first at a multiple of this.
    private static let heapAlignment: UInt = 64 << 20
    /// MADV_COLLAPSE.
    private static let collapse: Int32 = 25
    private static let settingsPath = "/sys/kernel/mm/transparent_hugepage/"
    /// The kernel may have to compact memory first, and the caller has other work.
    private static let turnNanoseconds: UInt64 = 200_000_000

    /// Fails if the kernel offers none, or only far larger ones, as with pages of 64 KiB.
    public init?() {
        guard KernelText.content(of: Self.settingsPath + "hpage_pmd_size") == "\(Self.byteCount)\n",
            !KernelText.content(of: Self.settingsPath + "enabled").split(separator: " ").contains(
                "[never]\n"),
            SystemCall.once({ madvise(nil, 0, Self.collapse) }) == nil
        else { return nil }
    }

    /// Has the next `gather` look at all heaps. Call it after `ProcessHeap.releaseFreePages`, which splits
    /// huge pages.
    public mutating func startOver() { knownByteCount = 0 }

    /// Begins a pass if the process has grown, and continues it for a limited time. A thread that touches a
    /// page while the kernel copies it waits for a fraction of a millisecond.
    public mutating func gather() {
        let resident = ProcessResources.residentByteCount
        knownByteCount = min(knownByteCount, resident)
        if pending.isEmpty, resident >= knownByteCount + Int(Self.byteCount) {
            pending = Self.candidates(inMaps: KernelText.content(of: "/proc/self/maps"))
            knownByteCount = resident
        }
        let clock = SystemClock()
        let deadline = clock.monotonicNanoseconds() + Self.turnNanoseconds
        while clock.monotonicNanoseconds() < deadline, let address = pending.popLast() {
            guard let base = UnsafeMutableRawPointer(bitPattern: address), Self.isDense(base) else {
                continue
            }
            let error = SystemCall.once { madvise(base, Int(Self.byteCount), Self.collapse) }
            // Memory is short or fragmented, and further attempts would only evict the page cache.
            if error?.rawValue == ENOMEM { pending = [] }
        }
    }

    /// The huge pages that lie wholly in a heap.
    /// - Parameter text: as in /proc/PID/maps: addresses, permissions, offset, device, inode and name.
    static func candidates(inMaps text: String) -> [UInt] {
        text.utf8.split(separator: UInt8(ascii: "\n")).flatMap { line -> [UInt] in
            // Most lines are the mappings of indexes.
            guard !line.contains(UInt8(ascii: "/")) else { return [] }
            let fields = String(decoding: line, as: UTF8.self).split(separator: " ")
            let ends = fields.first?.split(separator: "-").compactMap { UInt($0, radix: 16) } ?? []
            guard fields.count >= 5, fields[1] == "rw-p", ends.count == 2,
                fields.count == 5 ? ends[0] % heapAlignment == 0 : fields[5] == "[heap]"
            else { return [] }
            let first = (ends[0] + byteCount - 1) / byteCount
            return (first..<max(first, ends[1] / byteCount)).map { $0 * byteCount }
        }
    }

    /// Whether three quarters of the range are resident, which bounds the memory that a huge page adds.
    private static func isDense(_ base: UnsafeMutableRawPointer) -> Bool {
        var flags = [UInt8](repeating: 0, count: Int(byteCount) / PageResidency.pageByteCount)
        return SystemCall.once { mincore(base, Int(byteCount), &flags) } == nil
            && 4 * flags.count { $0 & 1 == 1 } >= 3 * flags.count
    }
}
