internal import Glibc

/// The memory of a buffer, from malloc or in pages of its own.
///
/// Large blocks that come and go make malloc's heaps grow: aligning them leaves gaps, and once such a block
/// was freed, each thread's heap keeps twice its size at its end, where `malloc_trim` does not reach.
struct MemoryBlock: @unchecked Sendable {
    // @unchecked: the memory has one owner at a time, the holder of this value.
    let base: UnsafeMutableRawPointer
    /// Mapped memory begins as zeros.
    let isMapped: Bool

    /// - Parameter mayMap: for memory that is used many times, because each new page costs a fault.
    init(byteCount: Int, mayMap: Bool) {
        let isLarge = byteCount >= IOBuffer.alignedByteCount
        if mayMap, isLarge,
            let pages = mmap(nil, byteCount, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0),
            pages != MAP_FAILED
        {
            (base, isMapped) = (pages, true)
        } else {
            base = .allocate(byteCount: max(byteCount, 1), alignment: isLarge ? 4096 : 16)
            isMapped = false
        }
    }

    func release(byteCount: Int) {
        if isMapped { munmap(base, byteCount) } else { base.deallocate() }
    }
}
