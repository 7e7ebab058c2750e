internal import RecordFormat

/// A tagged field that Kafka's schema of the structure does not have: one of a newer version, or one that dmq
/// adds. It is kept as bytes and written again in the order of the tags.
public struct UnknownTaggedField: Hashable, Sendable {
    public let tag: UInt32
    public let bytes: [UInt8]

    public init(tag: UInt32, bytes: [UInt8]) {
        self.tag = tag
        self.bytes = bytes
    }

    /// A field that holds one number: eight bytes, big endian.
    public init(tag: UInt32, number: Int64) {
        var writer = ByteWriter(capacity: 8)
        writer.write(number)
        self.init(tag: tag, bytes: writer.bytes)
    }

    /// A field that holds such numbers, one after the other.
    public init(tag: UInt32, numbers: [Int64]) {
        var writer = ByteWriter(capacity: 8 * numbers.count)
        for number in numbers { writer.write(number) }
        self.init(tag: tag, bytes: writer.bytes)
    }
}

extension [UnknownTaggedField] {
    /// The value of the field with this tag; nil if there is none.
    func bytes(tag: UInt32) -> [UInt8]? { first { $0.tag == tag }?.bytes }

    /// The number in the field with this tag; nil if there is none, or it has not eight bytes.
    public func number(tag: UInt32) -> Int64? {
        guard let bytes = bytes(tag: tag), bytes.count == 8 else { return nil }
        var reader = ByteReader(bytes.span.bytes)
        return try? reader.read(Int64.self)
    }

    /// The whole numbers in the field with this tag; nil if there is no such field.
    public func numbers(tag: UInt32) -> [Int64]? {
        guard let bytes = bytes(tag: tag) else { return nil }
        var reader = ByteReader(bytes.span.bytes)
        var numbers: [Int64] = []
        while let number = try? reader.read(Int64.self) { numbers.append(number) }
        return numbers
    }
}
