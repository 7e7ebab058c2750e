import Base
import SystemIO

/// Makes the values of one thread.
struct ValueSource: Sendable {
    /// Enough for values that nothing compresses, and few enough to stay in the processor's cache.
    private static let plainValueCount = 64

    private let payload: Payload
    private var random: SeededGenerator
    private var pool: [IOBuffer] = []
    private var place = 0
    /// Whether each value gets new random bytes.
    private var renews = false

    /// - Parameter isCompressed: whether a codec will see the values, and would profit from repeated ones.
    init(_ payload: Payload, isCompressed: Bool, seed: UInt64) {
        self.payload = payload
        random = SeededGenerator(seed: seed)
        if case .listed(let values, _) = payload {
            pool = values.map { IOBuffer(copying: $0) }
            return
        }
        let byteCount = payload.largestByteCount
        var count = max(1, min(Self.plainValueCount, Payload.maximumByteCount / byteCount))
        if case .padded(_, _, let given?) = payload {
            count = given
        } else if isCompressed {
            (count, renews) = (1, true)
        }
        pool = (0..<count).map { _ in IOBuffer(copying: [UInt8](repeating: 0, count: byteCount)) }
        for value in pool { fill(value) }
    }

    /// The caller may change the beginning of the value. It is valid until the next call.
    mutating func next() -> IOBuffer {
        place = place + 1 == pool.count ? 0 : place + 1
        if renews { fill(pool[place]) }
        return pool[place]
    }

    private mutating func fill(_ value: IOBuffer) {
        var (byteCount, mask, base): (Int, UInt64, UInt64) = (value.byteCount, .max, 0)
        if case .padded(_, let share, _) = payload {
            byteCount = Int(Double(byteCount) * share)
        } else {
            // The 64 characters from "0" on.
            (mask, base) = (0x3F3F_3F3F_3F3F_3F3F, 0x3030_3030_3030_3030)
        }
        var bytes = value.mutableBytes(0..<byteCount)
        let wholeByteCount = byteCount & ~7
        for position in stride(from: 0, to: wholeByteCount, by: 8) {
            bytes.storeBytes(of: (random.next() & mask) + base, toByteOffset: position, as: UInt64.self)
        }
        for position in wholeByteCount..<byteCount {
            let byte = UInt8(truncatingIfNeeded: (random.next() & mask) + base)
            bytes.storeBytes(of: byte, toByteOffset: position, as: UInt8.self)
        }
    }
}
