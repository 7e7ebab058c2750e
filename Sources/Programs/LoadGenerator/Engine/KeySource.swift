import Base
import SystemIO

/// Makes the keys of one thread: decimal numbers with leading zeros.
struct KeySource {
    private let keys: Workload.Keys
    private let buffer: IOBuffer
    private var random: SeededGenerator
    private var number: UInt64

    init(_ keys: Workload.Keys, seed: UInt64) {
        (self.keys, buffer) = (keys, IOBuffer(byteCount: keys.byteCount))
        random = SeededGenerator(seed: seed)
        number = seed % UInt64(keys.count)
    }

    /// The key is valid until the next call.
    mutating func next() -> IOBuffer {
        number = (keys.isRandom ? random.next() : number + 1) % UInt64(keys.count)
        var bytes = buffer.mutableBytes(0..<keys.byteCount)
        var rest = number
        for position in (0..<keys.byteCount).reversed() {
            bytes.storeBytes(of: UInt8(ascii: "0") + UInt8(rest % 10), toByteOffset: position, as: UInt8.self)
            rest /= 10
        }
        return buffer
    }
}
