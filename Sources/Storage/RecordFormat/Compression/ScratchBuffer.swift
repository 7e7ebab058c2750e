internal import Base

/// A reusable buffer for output of unknown size. It grows as bytes arrive, up to a limit.
///
/// Not thread-safe.
final class ScratchBuffer {
    /// The first growth. Most batches fit (a producer's default batch is 16 KiB), so that one allocation
    /// serves.
    private static let firstCapacity = 64 * 1024

    private(set) var base: UnsafeMutableRawPointer?
    private(set) var capacity = 0
    /// How many bytes were collected.
    private(set) var byteCount = 0
    /// How many bytes may be collected.
    private var maximumByteCount = 0

    deinit { base?.deallocate() }

    /// Forgets the collected bytes, keeps the memory, and sets the bound for what comes.
    func reset(maximumByteCount: Int) {
        byteCount = 0
        self.maximumByteCount = maximumByteCount
    }

    /// Forgets the first `count` collected bytes, moves the others to the front, and sets a new bound.
    func discard(first count: Int, maximumByteCount: Int) {
        byteCount -= count
        if let base, count > 0 { base.copyMemory(from: base + count, byteCount: byteCount) }
        self.maximumByteCount = maximumByteCount
    }

    /// The memory behind the collected bytes: at least one byte, and one more than the bound allows, by which
    /// a stream that goes on shows itself.
    func room() -> UnsafeMutableRawBufferPointer {
        invariant(
            byteCount <= maximumByteCount, "\(byteCount) bytes collected where \(maximumByteCount) may be")
        let start = base.map { byteCount < capacity ? $0 : grow(to: capacity + 1) } ?? grow(to: 1)
        let end = min(capacity, maximumByteCount + 1)
        return UnsafeMutableRawBufferPointer(start: start + byteCount, count: end - byteCount)
    }

    /// Counts `count` bytes, written to `room()`, as collected. False when that passes the bound.
    func collected(_ count: Int) -> Bool {
        byteCount += count
        return byteCount <= maximumByteCount
    }

    /// Whether `count` more bytes would still be within the bound.
    func allows(_ count: Int) -> Bool { count <= maximumByteCount - byteCount }

    /// Makes `room()` at least `count` bytes, as far as the bound allows.
    func reserve(_ count: Int) {
        if capacity - byteCount < count { _ = grow(to: byteCount + count) }
    }

    private func grow(to needed: Int) -> UnsafeMutableRawPointer {
        let doubled = max(Self.firstCapacity, capacity * 2)
        let wanted = max(needed, min(doubled, maximumByteCount + 1))
        let grown = UnsafeMutableRawPointer.allocate(byteCount: wanted, alignment: 64)
        if let base {
            grown.copyMemory(from: base, byteCount: byteCount)
            base.deallocate()
        }
        base = grown
        capacity = wanted
        return grown
    }

    /// The collected bytes.
    var bytes: RawSpan {
        @_lifetime(borrow self)
        get {
            let span = RawSpan(
                _unsafeBytes: UnsafeRawBufferPointer(start: base, count: base == nil ? 0 : byteCount))
            return unsafe _overrideLifetime(span, borrowing: self)
        }
    }
}
