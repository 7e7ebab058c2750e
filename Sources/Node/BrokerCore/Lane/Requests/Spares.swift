/// Objects that have served a request, kept for the next. For one lane.
struct Spares<Object: AnyObject> {
    private var kept: ContiguousArray<(object: Object, byteCount: Int)> = []
    /// Of the memory that may be kept.
    private var leftByteCount: Int

    /// - Parameter byteCount: of all objects together. What a burst of requests leaves beyond it is freed.
    init(byteCount: Int) { leftByteCount = byteCount }

    /// The object that was kept last, and is the most likely to be in the processor's cache.
    @inline(__always)
    mutating func popLast() -> Object? {
        guard let last = kept.popLast() else { return nil }
        leftByteCount += last.byteCount
        return last.object
    }

    /// - Parameter byteCount: about the memory that the object and its lists take.
    @inline(__always)
    mutating func keep(_ object: Object, byteCount: Int) {
        if byteCount > leftByteCount { return }
        leftByteCount -= byteCount
        kept.append((object, byteCount))
    }
}

extension Array {
    /// The memory that holds the elements, and those that there is room for.
    var reservedByteCount: Int { capacity * MemoryLayout<Element>.stride }
}
