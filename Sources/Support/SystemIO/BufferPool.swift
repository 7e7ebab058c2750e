internal import Base
internal import Synchronization

/// A pool of I/O buffers with a limit on their total size. Memory is reused, because faulting in fresh pages
/// costs more than receiving into them.
///
/// Any thread may take or release a buffer. There are four size classes per power of two, so at most a fifth
/// of a buffer is wasted. Buffers are not zeroed.
public final class BufferPool: Sendable {
    /// Bytes that buffers may take up at once.
    public let limitByteCount: Int
    /// Bytes of free memory that are kept for the next buffers.
    private let keptLimitByteCount: Int
    private let usedBytes = Atomic<Int>(0)
    private let state: Locked<FreeMemory>

    private struct FreeMemory: Sendable {
        /// The free blocks, indexed by size class.
        var free: [ContiguousArray<MemoryBlock>] = Array(repeating: [], count: classCount)
        var keptBytes = 0
        /// For each size class, how many of its first free blocks were not taken since `releaseIdle`.
        var idleCounts: [Int] = Array(repeating: 0, count: classCount)
    }

    /// - Parameters:
    ///   - limitByteCount: what buffers may take up at once, rounding up to size classes included.
    ///   - keptByteCount: free memory that is not given back to the system.
    public init(limitByteCount: Int, keptByteCount: Int = 16 << 20) {
        self.limitByteCount = limitByteCount
        keptLimitByteCount = keptByteCount
        state = Locked(FreeMemory())
    }

    deinit { trim() }

    /// Bytes that buffers take up now.
    public var usedByteCount: Int { usedBytes.load(ordering: .relaxed) }

    // MARK: Size classes

    private static let smallestShift = 9
    private static let classCount = 4 * (40 - smallestShift)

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

    private static func byteCount(ofClass number: Int) -> Int {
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
        let (known, keptBytes) = state.withLock { state -> (MemoryBlock?, Int) in
            guard let block = state.free[number].popLast() else { return (nil, state.keptBytes) }
            state.keptBytes -= classByteCount
            state.idleCounts[number] = min(state.idleCounts[number], state.free[number].count)
            return (block, state.keptBytes)
        }
        // Beyond what the pool keeps, blocks may be freed after one use, and malloc reuses those.
        let block =
            known
            ?? MemoryBlock(byteCount: classByteCount, mayMap: usedByteCount + keptBytes <= keptLimitByteCount)
        return IOBuffer(block, byteCount: classByteCount, from: self, share)
    }

    func takeBack(_ block: MemoryBlock, _ byteCount: Int) {
        let number = Self.sizeClass(for: byteCount).number
        let isKept = state.withLock { state in
            if state.keptBytes + byteCount > keptLimitByteCount { return false }
            state.free[number].append(block)
            state.keptBytes += byteCount
            return true
        }
        if !isKept { block.release(byteCount: byteCount) }
        usedBytes.subtract(byteCount, ordering: .relaxed)
    }

    /// Gives all free memory back to the system.
    public func trim() { release(onlyIdle: false) }

    /// Gives back the free memory that was not taken since the last call. Otherwise each size class would
    /// keep what its largest burst needed, and rare sizes would fill the pool over hours.
    public func releaseIdle() { release(onlyIdle: true) }

    /// Bytes of free memory that the pool holds.
    var keptByteCount: Int { state.withLock { $0.keptBytes } }

    private func release(onlyIdle: Bool) {
        let released = state.withLock { state in
            var released: [(block: MemoryBlock, byteCount: Int)] = []
            for number in state.free.indices {
                let count = onlyIdle ? state.idleCounts[number] : state.free[number].count
                released += state.free[number].prefix(count).map { ($0, Self.byteCount(ofClass: number)) }
                state.free[number].removeFirst(count)
                state.idleCounts[number] = state.free[number].count
                state.keptBytes -= count * Self.byteCount(ofClass: number)
            }
            return released
        }
        for (block, byteCount) in released { block.release(byteCount: byteCount) }
    }
}
