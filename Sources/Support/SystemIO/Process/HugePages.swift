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
    /// Asking for these again would have the kernel interrupt other cores for nothing.
    private var collapsed: Set<UInt> = []
    /// The resident memory outside files at which the next pass begins.
    private var dueByteCount = 0

    static let byteCount: UInt = 2 << 20
    /// glibc begins each heap except the first at a multiple of this.
    private static let heapAlignment: UInt = 64 << 20
    /// MADV_COLLAPSE.
    private static let collapse: Int32 = 25
    private static let settingsPath = "/sys/kernel/mm/transparent_hugepage/"
    /// The kernel may have to compact memory first, and the caller has other work.
    private static let turnNanoseconds: UInt64 = 200_000_000

    /// Fails if the kernel offers none, or only far larger ones, as with pages of 64 KiB. The call itself
    /// would ignore both of the administrator's choices.
    public init?() {
        guard KernelText.content(of: Self.settingsPath + "hpage_pmd_size") == "\(Self.byteCount)\n",
            !Self.isNever("enabled"), !Self.isNever("defrag"),
            SystemCall.once({ madvise(nil, 0, Self.collapse) }) == nil
        else { return nil }
    }

    private static func isNever(_ setting: String) -> Bool {
        KernelText.content(of: settingsPath + setting).split(whereSeparator: \.isWhitespace).contains(
            "[never]")
    }

    /// Has the next `gather` look at all heaps. Call it after `ProcessHeap.releaseFreePages`, which splits
    /// huge pages.
    public mutating func startOver() { (collapsed, dueByteCount) = ([], 0) }

    /// Begins a pass if the process has grown, and continues it for a limited time. A thread that touches a
    /// page while the kernel copies it waits, in a virtual machine for several milliseconds.
    public mutating func gather() {
        let resident = ProcessResources.anonymousByteCount
        if pending.isEmpty, resident >= dueByteCount {
            let all = Self.candidates(inMaps: KernelText.content(of: "/proc/self/maps"))
            (pending, dueByteCount) = (all.filter { !collapsed.contains($0) }, resident + Int(Self.byteCount))
        }
        let clock = SystemClock()
        let deadline = clock.monotonicNanoseconds() + Self.turnNanoseconds
        while clock.monotonicNanoseconds() < deadline, let address = pending.popLast() {
            guard let base = UnsafeMutableRawPointer(bitPattern: address), Self.isDense(base) else {
                continue
            }
            switch SystemCall.once({ madvise(base, Int(Self.byteCount), Self.collapse) })?.rawValue {
            case nil: collapsed.insert(address)
            // The machine or the control group lacks memory, and further attempts would evict the page cache.
            case ENOMEM, EBUSY: (pending, dueByteCount) = ([], .max)
            default: break
            }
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
