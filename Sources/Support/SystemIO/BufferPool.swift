internal import Base
internal import Synchronization

/// A pool of I/O buffers with a limit on their total size. Memory is reused, because faulting in fresh pages
/// costs more than receiving into them.
///
/// Any thread may take or release a buffer. There are four size classes per power of two, so at most a fifth
/// of a buffer is wasted. Buffers are not zeroed.
public final class BufferPool: @unchecked Sendable {
    // @unchecked: `free` is used under `lock`, which is never held while a block is made or released.

    /// Bytes that buffers may take up at once.
    public let limitByteCount: Int
    /// Bytes of free memory that are kept while no buffer is in use.
    private let keptLimitByteCount: Int
    private let usedBytes = Atomic<Int>(0)
    private let lock = ContendedLock()
    private var free = FreeBlocks()

    /// - Parameters:
    ///   - limitByteCount: what buffers may take up at once, rounding up to size classes included.
    ///   - keptByteCount: free memory that is not given back to the system. With 0 the pool only counts,
    ///     and leaves reuse to malloc.
    public init(limitByteCount: Int, keptByteCount: Int = 16 << 20) {
        self.limitByteCount = limitByteCount
        keptLimitByteCount = keptByteCount
    }

    deinit { trim() }

    /// Bytes that buffers take up now.
    public var usedByteCount: Int { usedBytes.load(ordering: .relaxed) }

    // MARK: Size classes

    private static let smallestShift = 9
    static let classCount = 4 * (40 - smallestShift)

    /// The class whose buffers hold `byteCount` bytes, and their size.
    static func sizeClass(for byteCount: Int) -> (number: Int, byteCount: Int) {
        let wanted = max(byteCount, 1 << smallestShift)
        invariant(wanted <= 1 << 39, "a buffer of \(byteCount) bytes")
        // A power of two and the three steps above it.
        let shift = Int.bitWidth - 1 - wanted.leadingZeroBitCount
        let step = 1 << (shift - 2)
        let quarter = (wanted - 1 << shift + step - 1) / step
        let number = (shift - smallestShift) * 4 + quarter
        return (number, Self.byteCount(ofClass: number))
    }

    static func byteCount(ofClass number: Int) -> Int {
        (4 + number % 4) << (smallestShift - 2 + number / 4)
    }

    /// What a buffer for `byteCount` bytes takes of the limit.
    public static func byteCount(toHold byteCount: Int) -> Int { sizeClass(for: byteCount).byteCount }

    // MARK: Taking and giving back

    /// - Returns: a buffer of at least `byteCount` bytes; nil when the pool's limit does not allow it now.
    public func acquire(byteCount: Int) -> IOBuffer? {
        let (number, classByteCount) = Self.sizeClass(for: byteCount)
        let (before, _) = usedBytes.add(classByteCount, ordering: .relaxed)
        if before + classByteCount > limitByteCount {
            usedBytes.subtract(classByteCount, ordering: .relaxed)
            return nil
        }
        return buffer(number, classByteCount)
    }

    /// As `acquire`, also beyond the limit.
    public func takeAlways(byteCount: Int) -> IOBuffer { takeAlways(byteCount: byteCount, for: nil) }

    /// - Parameter share: has counted the buffer, and learns of its end.
    func takeAlways(byteCount: Int, for share: BufferShare?) -> IOBuffer {
        let (number, classByteCount) = Self.sizeClass(for: byteCount)
        usedBytes.add(classByteCount, ordering: .relaxed)
        return buffer(number, classByteCount, share)
    }

    /// One that is counted already.
    private func buffer(_ number: Int, _ classByteCount: Int, _ share: BufferShare? = nil) -> IOBuffer {
        let block =
            keptLimitByteCount == 0
            ? MemoryBlock(byteCount: classByteCount, mayMap: false) : takeBlock(number, classByteCount)
        return IOBuffer(block, byteCount: classByteCount, from: self, share)
    }

    private func takeBlock(_ number: Int, _ byteCount: Int) -> MemoryBlock {
        if let known = lock.withLock({ free.takeBlock(ofClass: number) }) { return known }
        if let excess = lock.withLock({ free.remove(above: allowedFreeByteCount) }) { release(excess) }
        // Large blocks never come from malloc, which would keep them for each thread, outside of any limit.
        return MemoryBlock(byteCount: byteCount, mayMap: true)
    }

    /// A busy pool also keeps as much as is in use, within its limit, because its use swings more widely.
    private var allowedFreeByteCount: Int {
        let used = usedByteCount
        return keptLimitByteCount + max(0, min(used, limitByteCount - used))
    }

    func takeBack(_ block: MemoryBlock, _ byteCount: Int) {
        usedBytes.subtract(byteCount, ordering: .relaxed)
        if keptLimitByteCount == 0 { return block.release(byteCount: byteCount) }
        let number = Self.sizeClass(for: byteCount).number
        lock.acquire()
        let allowed = allowedFreeByteCount
        if byteCount <= allowed { free.add(block, ofClass: number) }
        let excess = free.remove(above: allowed)
        lock.release()
        if byteCount > allowed { block.release(byteCount: byteCount) }
        if let excess { release(excess) }
    }

    /// Gives all free memory back to the system.
    public func trim() { release(lock.withLock { free.remove(onlyIdle: false) }) }

    /// Gives back the free memory that was not taken since the last call. Otherwise each size class would
    /// keep what its largest burst needed, and rare sizes would fill the pool over hours.
    public func releaseIdle() { release(lock.withLock { free.remove(onlyIdle: true) }) }

    /// Bytes of free memory that the pool holds.
    var keptByteCount: Int { lock.withLock { free.byteCount } }

    private func release(_ released: FreeBlocks.Removed) {
        for (block, byteCount) in released { block.release(byteCount: byteCount) }
    }
}
