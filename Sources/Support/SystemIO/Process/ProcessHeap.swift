internal import CLinux

/// The memory that malloc manages.
public enum ProcessHeap {
    /// Returns free pages to the kernel. By itself malloc returns only those at the end of a heap. Takes
    /// milliseconds, during which other threads may wait for malloc.
    public static func releaseFreePages() { malloc_trim(0) }
}
