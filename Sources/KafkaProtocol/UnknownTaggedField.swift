/// A tagged field of a newer version than this code knows: kept, and written again where it belongs.
public struct UnknownTaggedField: Hashable, Sendable {
    public let tag: UInt32
    public let bytes: [UInt8]

    public init(tag: UInt32, bytes: [UInt8]) {
        self.tag = tag
        self.bytes = bytes
    }

    /// A field that holds one number: eight bytes, big endian.
    public init(tag: UInt32, number: Int64) {
        self.init(tag: tag, bytes: (0..<8).map { UInt8(truncatingIfNeeded: number >> (56 - 8 * $0)) })
    }
}

extension [UnknownTaggedField] {
    /// The number in the field with this tag; nil if there is none, or it has not eight bytes.
    public func number(tag: UInt32) -> Int64? {
        guard let bytes = first(where: { $0.tag == tag })?.bytes, bytes.count == 8 else { return nil }
        return Int64(bitPattern: bytes.reduce(0) { $0 << 8 | UInt64($1) })
    }
}
