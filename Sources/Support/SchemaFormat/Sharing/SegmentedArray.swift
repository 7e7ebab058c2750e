/// The types of a schema, with one segment for each of its texts.
///
/// An index consists of a segment's ID and a position in it. It therefore means the same in all schemas that
/// have the segment, and they can share its memory.
public struct SegmentedArray<Element> {
    /// The elements of one text.
    public struct Segment {
        public let id: Int
        public var elements: [Element]

        public var indices: Range<Int> { id << positionBitCount..<(id << positionBitCount) + elements.count }
    }

    /// The segment that `append` adds to.
    public var current: Segment
    /// Sorted by their IDs.
    @usableFromInline var shared: [Segment] = []
    /// Changed copies of elements of the shared segments.
    @usableFromInline var replacements: [Int: Element] = [:]

    /// No text within `SchemaLimits` has more elements.
    @inlinable static var positionBitCount: Int { 24 }

    /// - Parameter id: from `SharedImports.newID`, or 0 for a segment that is never shared.
    public init(id: Int = 0, _ elements: [Element] = []) { current = Segment(id: id, elements: elements) }

    /// The index that the next element will have.
    public var nextIndex: Int { current.indices.upperBound }

    public mutating func append(_ element: Element) { current.elements.append(element) }

    /// Keeps the current segment as it is, and begins another one.
    public mutating func beginSegment(id: Int) {
        add(exchange(&current, with: Segment(id: id, elements: [])))
    }

    /// Inserts a segment in the order of the IDs, unless it is empty.
    public mutating func add(_ segment: Segment) {
        if !segment.elements.isEmpty { shared.insert(segment, at: place(of: segment.id)) }
    }

    @inlinable public subscript(index: Int) -> Element {
        @inline(__always) _read {
            let (id, position) = Self.parts(of: index)
            if id == current.id {
                yield current.elements[position]
            } else if !replacements.isEmpty, let replacement = replacements[index] {
                yield replacement
            } else {
                yield shared[place(of: id)].elements[position]
            }
        }
        _modify {
            let (id, position) = Self.parts(of: index)
            if id == current.id {
                yield &current.elements[position]
            } else {
                let original = original(at: index)
                yield &replacements[index, default: original]
            }
        }
    }

    /// An element without regard to replacements. Unlike the subscript, it allocates in no build.
    @inlinable @inline(__always)
    public func original(at index: Int) -> Element {
        let (id, position) = Self.parts(of: index)
        return id == current.id ? current.elements[position] : shared[place(of: id)].elements[position]
    }

    @inlinable static func parts(of index: Int) -> (id: Int, position: Int) {
        (index >> positionBitCount, index & ((1 << positionBitCount) - 1))
    }

    @inlinable func place(of id: Int) -> Int { shared.indices.firstByBisection { shared[$0].id >= id } }
}

extension SegmentedArray: Sendable where Element: Sendable {}
extension SegmentedArray.Segment: Sendable where Element: Sendable {}

extension Range<Int> {
    /// The number from which on a condition holds, or the upper bound.
    @inlinable @inline(__always)
    public func firstByBisection(where holds: (Int) -> Bool) -> Int {
        var (low, high) = (lowerBound, upperBound)
        while low < high {
            let middle = (low + high) / 2
            if holds(middle) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
