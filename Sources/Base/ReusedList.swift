extension RangeReplaceableCollection where Self: BidirectionalCollection {
    /// Removes all elements of a short list that is filled again and again, and keeps its memory. For one or
    /// two elements this costs a fraction of `removeAll(keepingCapacity:)`, which asks the runtime how to
    /// destroy them.
    @inlinable
    @inline(__always)
    package mutating func clearForReuse() {
        while !isEmpty { removeLast() }
    }
}
