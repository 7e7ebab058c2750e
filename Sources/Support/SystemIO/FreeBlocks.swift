/// The memory that a `BufferPool` keeps for its next buffers, by size class.
struct FreeBlocks {
    /// Blocks that the caller releases after it has left the pool's lock.
    typealias Removed = [(block: MemoryBlock, byteCount: Int)]

    private struct SizeClass {
        var blocks = ContiguousArray<MemoryBlock>()
        /// How many of the first blocks were not taken since `remove(onlyIdle:)`.
        var idleCount = 0
        /// The value of `addedCount` when the class last got a block.
        var lastUse = 0
    }

    private(set) var byteCount = 0
    private var classes = ContiguousArray(repeating: SizeClass(), count: BufferPool.classCount)
    private var addedCount = 0

    mutating func takeBlock(ofClass number: Int) -> MemoryBlock? {
        guard let block = classes[number].blocks.popLast() else { return nil }
        byteCount -= BufferPool.byteCount(ofClass: number)
        classes[number].idleCount = min(classes[number].idleCount, classes[number].blocks.count)
        return block
    }

    mutating func add(_ block: MemoryBlock, ofClass number: Int) {
        addedCount += 1
        classes[number].blocks.append(block)
        classes[number].lastUse = addedCount
        byteCount += BufferPool.byteCount(ofClass: number)
    }

    /// Removes blocks of the least recently used classes, so that an earlier load leaves room for this one.
    /// - Returns: nil if the blocks are within the limit.
    mutating func remove(above limitByteCount: Int) -> Removed? {
        if byteCount <= limitByteCount { return nil }
        var removed = Removed()
        while byteCount > limitByteCount, let number = stalestClass {
            while byteCount > limitByteCount, let block = takeBlock(ofClass: number) {
                removed.append((block, BufferPool.byteCount(ofClass: number)))
            }
        }
        return removed
    }

    private var stalestClass: Int? {
        classes.indices.lazy.filter { !classes[$0].blocks.isEmpty }
            .min { classes[$0].lastUse < classes[$1].lastUse }
    }

    /// Removes all blocks, or those that were not taken since the last call.
    mutating func remove(onlyIdle: Bool) -> Removed {
        var removed = Removed()
        for number in classes.indices {
            let count = onlyIdle ? classes[number].idleCount : classes[number].blocks.count
            let size = BufferPool.byteCount(ofClass: number)
            removed += classes[number].blocks.prefix(count).map { ($0, size) }
            classes[number].blocks.removeFirst(count)
            classes[number].idleCount = classes[number].blocks.count
            byteCount -= count * size
        }
        return removed
    }
}
