/// The names that recent requests had. Clients send their IDs and the names of their topics with every
/// request, and a new string of more than 15 bytes costs an allocation. For one thread.
///
/// A name has one slot, and takes it from any other: names that collide are made again, nothing worse.
public final class KnownNames {
    private static let slotBits: UInt64 = 10
    /// Longer names are not kept. Those of topics have up to 249 bytes.
    private static let maximumByteCount = 256

    private var slots = ContiguousArray<String>(repeating: "", count: 1 << KnownNames.slotBits)

    /// Knows no name yet.
    public init() {}

    /// The bytes as text; nil if they are not UTF-8.
    func text(_ bytes: RawSpan) -> String? {
        if bytes.isEmpty { return "" }
        if bytes.byteCount > Self.maximumByteCount { return String(validatingBytes: bytes) }
        let slot = Self.slot(of: bytes)
        let known = slots[slot]
        if Self.areEqual(known.utf8.span.bytes, bytes) { return known }
        guard let text = String(validatingBytes: bytes) else { return nil }
        slots[slot] = text
        return text
    }

    private static func slot(of bytes: RawSpan) -> Int {
        var hash = UInt64(bytes.byteCount)
        for position in stride(from: 0, to: bytes.byteCount, by: 8) {
            // Fibonacci hashing: the highest bits depend on all others.
            hash = (hash ^ hash >> 32 ^ word(bytes, at: position)) &* 0x9E37_79B9_7F4A_7C15
        }
        return Int(hash >> (64 - slotBits))
    }

    private static func areEqual(_ one: RawSpan, _ other: RawSpan) -> Bool {
        if one.byteCount != other.byteCount { return false }
        for position in stride(from: 0, to: one.byteCount, by: 8)
        where word(one, at: position) != word(other, at: position) { return false }
        return true
    }

    /// Eight bytes from `position` on, or the last eight, or all if there are fewer.
    @inline(__always)
    private static func word(_ bytes: RawSpan, at position: Int) -> UInt64 {
        if bytes.byteCount >= 8 {
            let start = min(position, bytes.byteCount - 8)
            return bytes.unsafeLoadUnaligned(fromByteOffset: start, as: UInt64.self)
        }
        var word: UInt64 = 0
        for index in 0..<bytes.byteCount {
            word = word << 8 | UInt64(bytes.unsafeLoad(fromByteOffset: index, as: UInt8.self))
        }
        return word
    }
}

extension String {
    /// Nil if the bytes are not UTF-8.
    init?(validatingBytes bytes: RawSpan) {
        guard let text = try? UTF8Span(validating: Span<UInt8>(_bytes: bytes)) else { return nil }
        self.init(copying: text)
    }
}
