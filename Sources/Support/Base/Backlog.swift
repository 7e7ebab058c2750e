/// A FIFO queue that reuses its storage: it does not allocate once it has grown to the size needed. The queue
/// is unbounded, so the caller must enforce a limit.
public struct Backlog<Element> {
    @usableFromInline var room: ContiguousArray<Element?> = []
    @usableFromInline var head = 0
    @usableFromInline var storedCount = 0

    @inlinable public var count: Int { storedCount }

    public init() {}

    @inlinable public var isEmpty: Bool { count == 0 }

    /// The oldest element.
    @inlinable public var first: Element? { count == 0 ? nil : room[head] }

    /// The newest element.
    @inlinable public var last: Element? { count == 0 ? nil : room[(head + count - 1) & (room.count - 1)] }

    /// The element with `number` older ones before it. Traps when there are not that many.
    @inlinable
    public subscript(number: Int) -> Element {
        // Lends the element: a copy would retain all that it refers to.
        _read {
            invariant(number >= 0 && number < count, "element \(number) of a backlog of \(count)")
            // swift-format-ignore: NeverForceUnwrap
            yield room[(head + number) & (room.count - 1)]!
        }
        set {
            invariant(number >= 0 && number < count, "element \(number) of a backlog of \(count)")
            room[(head + number) & (room.count - 1)] = newValue
        }
    }

    /// Adds the newest element.
    @inlinable
    public mutating func append(_ element: consuming Element) {
        if count == room.count { grow() }
        room[(head &+ count) & (room.count &- 1)] = element
        storedCount += 1
    }

    /// Takes the oldest element off.
    @inlinable
    public mutating func removeFirst() -> Element? {
        if count == 0 { return nil }
        let element = room[head].take()
        head = (head + 1) & (room.count - 1)
        storedCount -= 1
        return element
    }

    /// Removes all elements and keeps the capacity.
    public mutating func removeAll() {
        while removeFirst() != nil {}
    }

    @inlinable
    mutating func grow() {
        var larger = ContiguousArray<Element?>(repeating: nil, count: max(room.count * 2, 16))
        var index = 0
        while index < count {
            larger[index] = room[(head + index) & (room.count - 1)]
            index += 1
        }
        room = larger
        head = 0
    }
}

extension Backlog: Sendable where Element: Sendable {}
