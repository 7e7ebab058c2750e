extension RangeReplaceableCollection where Self: BidirectionalCollection {
    /// Removes all elements of a short list that is filled again and again, and keeps its memory. For one or
    /// two elements this costs a fraction of `removeAll(keepingCapacity:)`, which asks the runtime how to
    /// destroy them. The memory of more than 1,024 elements is freed: one large request must not keep it.
    @inlinable
    @inline(__always)
    package mutating func clearForReuse() {
        if count > 1024 { self = Self() }
        while !isEmpty { removeLast() }
    }
}
