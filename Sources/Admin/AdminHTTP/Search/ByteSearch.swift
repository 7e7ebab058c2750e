extension RawSpan {
    /// The first position of a byte from `start` on. It compares eight bytes at a time.
    func position(of byte: UInt8, from start: Int = 0) -> Int? {
        let ones: UInt64 = 0x0101_0101_0101_0101
        var position = start
        while byteCount - position >= 8 {
            let word = unsafeLoadUnaligned(fromByteOffset: position, as: UInt64.self).littleEndian
            let difference = word ^ (ones &* UInt64(byte))
            // The lowest bit of this lies in the first byte without a difference.
            let marks = (difference &- ones) & ~difference & (ones << 7)
            if marks != 0 { return position + marks.trailingZeroBitCount / 8 }
            position += 8
        }
        while position < byteCount {
            if self.byte(at: position) == byte { return position }
            position += 1
        }
        return nil
    }

    func byte(at position: Int) -> UInt8 { unsafeLoad(fromByteOffset: position, as: UInt8.self) }
}

/// Finds a sequence of bytes in linear time, with the algorithm of Knuth, Morris and Pratt.
struct ByteSearch {
    private let wanted: [UInt8]
    /// For each length of a partial match, the length of its longest end with which a match can begin.
    private var fallbacks = [0, 0]
    /// The index of a byte that is likely to be rare. The search leaps from one such byte to the next.
    private let anchor: Int

    /// Bytes of JSON and English, the most frequent last.
    private static let frequent = Array("987654321dlcrsnioa,:0te \"".utf8)

    init(_ bytes: some Sequence<UInt8>) {
        wanted = Array(bytes)
        let ranks: [Int] = wanted.map { Self.frequent.firstIndex(of: $0) ?? -1 }
        anchor = ranks.indices.min { ranks[$0] < ranks[$1] } ?? 0
        var length = 0
        for byte in wanted.dropFirst() {
            while length > 0, wanted[length] != byte { length = fallbacks[length] }
            if wanted[length] == byte { length += 1 }
            fallbacks.append(length)
        }
    }

    func isIn(_ bytes: RawSpan) -> Bool {
        var (position, length) = (0, 0)
        while length < wanted.count {
            if length == 0 {
                guard let found = bytes.position(of: wanted[anchor], from: position + anchor) else {
                    return false
                }
                position = found - anchor + 1
                if bytes.byte(at: position - 1) == wanted[0] { length = 1 }
            } else if position == bytes.byteCount {
                return false
            } else if bytes.byte(at: position) == wanted[length] {
                (position, length) = (position + 1, length + 1)
            } else {
                length = fallbacks[length]
            }
        }
        return true
    }

    func equals(_ bytes: RawSpan) -> Bool { bytes.byteCount == wanted.count && isIn(bytes) }
}
