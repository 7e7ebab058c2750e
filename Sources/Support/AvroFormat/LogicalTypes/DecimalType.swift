internal import TextFormats

/// The logical type `decimal`: a number times `10^scale`, in two's complement with the highest byte first.
public struct DecimalType: Sendable, Equatable {
    let precision: Int
    let scale: Int
    /// The size of a fixed type.
    private let size: Int?

    /// Conversions take quadratic time, so longer numbers stay bytes.
    private static let maximumDigitCount = 200

    init?(_ properties: OrderedFields, size: Int?) {
        guard let precision = properties["precision"]?.integer, (1...Int64(Int32.max)).contains(precision),
            let scale = (properties["scale"] ?? .number("0")).integer, (0...precision).contains(scale)
        else { return nil }
        let digitsPerBit = 0.301_029_995_663_981_2
        if let size, Double(precision) > Double(8 * size - 1) * digitsPerBit { return nil }
        self.precision = Int(precision)
        self.scale = Int(scale)
        self.size = size
    }

    var expectation: String { "a decimal of at most \(digitCount) digits, \(scale) of them behind the point" }

    private var digitCount: Int { min(precision, Self.maximumDigitCount) }

    func text(of bytes: [UInt8]) -> String? {
        guard let first = bytes.first, max(bytes.count, scale) <= Self.maximumDigitCount else { return nil }
        let isNegative = first >= 0x80
        let digits = Self.converted(isNegative ? Self.negated(bytes) : bytes, from: 256, to: 10)
        guard digits.count <= digitCount else { return nil }
        var text: [UInt8] = Self.padded(digits, to: scale + 1).map { $0 + UInt8(ascii: "0") }
        if scale > 0 { text.insert(UInt8(ascii: "."), at: text.count - scale) }
        return (isNegative ? "-" : "") + String(decoding: text, as: UTF8.self)
    }

    /// Nil if the text is no number, or would have to be rounded.
    func bytes(of text: String) -> [UInt8]? {
        guard let number = ScaledDigits(text), size ?? 0 <= Self.maximumDigitCount,
            let digits = number.wholeDigits(scale: scale, maximumCount: digitCount)
        else { return nil }
        let magnitude = Self.converted(digits, from: 10, to: 256)
        var bytes = Self.padded(magnitude, to: size ?? magnitude.count + 1)
        if number.isNegative { bytes = Self.negated(bytes) }
        // The byte for the sign is not needed if the next one begins with the same bit.
        if size == nil, bytes.count > 1, bytes[0] >> 7 == bytes[1] >> 7 { bytes.removeFirst() }
        return bytes
    }

    private static func padded(_ digits: [UInt8], to count: Int) -> [UInt8] {
        [UInt8](repeating: 0, count: max(0, count - digits.count)) + digits
    }

    private static func negated(_ bytes: [UInt8]) -> [UInt8] {
        var result: [UInt8] = bytes.map { ~$0 }
        for index in result.indices.reversed() {
            result[index] &+= 1
            if result[index] != 0 { break }
        }
        return result
    }

    /// The digits of a number in another base, the highest first and without zeros in front.
    @inline(__always)
    private static func converted(_ digits: [UInt8], from oldBase: Int, to newBase: Int) -> [UInt8] {
        var result: [UInt8] = []
        for digit in digits {
            var carry = Int(digit)
            for index in result.indices {
                carry += Int(result[index]) * oldBase
                result[index] = UInt8(carry % newBase)
                carry /= newBase
            }
            while carry > 0 {
                result.append(UInt8(carry % newBase))
                carry /= newBase
            }
        }
        return result.reversed()
    }
}
