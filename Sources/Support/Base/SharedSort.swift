// In files that import Base, these functions take precedence over those of the standard library. The results
// are the same. The compiler would otherwise optimize a copy of the sorting algorithm for each call, some 190
// of them. Here all calls share one copy, which sorts positions.

extension Sequence {
    /// The elements in the order of `precedes`. Equal elements keep their order.
    @inlinable
    package func sorted(by precedes: (Element, Element) throws -> Bool) rethrows -> [Element] {
        let elements = Array(self)
        if elements.count < 2 { return elements }
        return try sortedPositions(elements.count) { try precedes(elements[$0], elements[$1]) }
            .map { elements[$0] }
    }

    /// The elements in ascending order.
    @inlinable
    package func sorted() -> [Element] where Element: Comparable { sorted(by: <) }
}

extension Array {
    /// Puts the elements in the order of `precedes`. Equal elements keep their order.
    @inlinable
    package mutating func sort(by precedes: (Element, Element) throws -> Bool) rethrows {
        self = try sorted(by: precedes)
    }
}

/// The numbers below `count`, in the order of `precedes`.
@usableFromInline
@inline(never)
func sortedPositions(_ count: Int, by precedes: (Int, Int) throws -> Bool) rethrows -> [Int] {
    // Not an Array, whose `sort` is the one above.
    var positions = ContiguousArray(0..<count)
    try positions.sort(by: precedes)
    return Array(positions)
}
