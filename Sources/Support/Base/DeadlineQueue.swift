/// A priority queue of scheduled elements: a binary heap ordered by deadline. Elements with equal deadlines
/// come out in insertion order, so that a run can be replayed.
///
/// Most callers take only the earliest element, and check whether it was cancelled in the meantime. To remove
/// others, track their places: make every change with a `moved` closure, which gets each new place.
public struct DeadlineQueue<Element> {
    @usableFromInline
    struct Entry {
        @usableFromInline let deadline: Int64
        @usableFromInline let order: UInt64
        @usableFromInline let element: Element

        @inlinable
        init(deadline: Int64, order: UInt64, element: Element) {
            self.deadline = deadline
            self.order = order
            self.element = element
        }

        @inlinable
        func isBefore(_ other: Entry) -> Bool {
            deadline != other.deadline ? deadline < other.deadline : order < other.order
        }
    }

    @usableFromInline var heap: [Entry] = []
    @usableFromInline var nextOrder: UInt64 = 0

    /// Nothing is to happen.
    @inlinable
    public init() {}

    /// How much is to happen.
    @inlinable public var count: Int { heap.count }

    /// The earliest deadline.
    @inlinable public var first: Int64? { heap.first?.deadline }

    /// Makes room for `count` elements, so that adding them does not allocate.
    @inlinable
    public mutating func reserveCapacity(_ count: Int) { heap.reserveCapacity(count) }

    /// - Parameter deadline: in the unit of the caller's clock.
    @inlinable
    public mutating func add(
        _ element: Element, at deadline: Int64, moved: (Element, _ place: Int) -> Void = { _, _ in }
    ) {
        heap.append(Entry(deadline: deadline, order: nextOrder, element: element))
        nextOrder += 1
        let place = rise(from: heap.count - 1, moved)
        moved(element, place)
    }

    /// Takes the earliest out if its deadline is `now` or before.
    @inlinable
    public mutating func takeDue(_ now: Int64, moved: (Element, _ place: Int) -> Void = { _, _ in }) -> (
        element: Element, deadline: Int64
    )? {
        guard let earliest = heap.first, earliest.deadline <= now else { return nil }
        remove(at: 0, moved: moved)
        return (earliest.element, earliest.deadline)
    }

    /// Removes an element, given the last place that was reported for it.
    @inlinable
    public mutating func remove(at place: Int, moved: (Element, _ place: Int) -> Void) {
        let last = heap.removeLast()
        if place == heap.count { return }
        heap[place] = last
        var end = sink(from: place, moved)
        if end == place { end = rise(from: place, moved) }
        moved(last.element, end)
    }

    /// Returns the entry's new place, and reports the entries that it has passed. So does `sink`.
    @inlinable @inline(__always)
    mutating func rise(from start: Int, _ moved: (Element, Int) -> Void) -> Int {
        var place = start
        while place > 0 {
            let above = (place - 1) / 2
            if !heap[place].isBefore(heap[above]) { break }
            heap.swapAt(place, above)
            moved(heap[place].element, place)
            place = above
        }
        return place
    }

    @inlinable @inline(__always)
    mutating func sink(from start: Int, _ moved: (Element, Int) -> Void) -> Int {
        var place = start
        while true {
            var below = 2 * place + 1
            if below >= heap.count { return place }
            if below + 1 < heap.count && heap[below + 1].isBefore(heap[below]) { below += 1 }
            if !heap[below].isBefore(heap[place]) { return place }
            heap.swapAt(place, below)
            moved(heap[place].element, place)
            place = below
        }
    }
}
