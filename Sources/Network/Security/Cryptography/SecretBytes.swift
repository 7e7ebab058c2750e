internal import SystemIO

/// Random bytes that cannot be guessed: salts and nonces.
public enum SecretBytes {
    /// So many bytes from the kernel's random source.
    public static func random(count: Int) -> [UInt8] {
        var result: [UInt8] = []
        while result.count < count {
            var word = SystemRandom.seed()
            for _ in 0..<(UInt64.bitWidth / 8) {
                result.append(UInt8(truncatingIfNeeded: word))
                word >>= 8
            }
        }
        return Array(result.prefix(count))
    }
}
