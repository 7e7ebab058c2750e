internal import Base

/// The key or the value of a record.
public enum RecordPart: String, Sendable, CaseIterable {
    case key, value

    /// The header that can name the part's schema.
    public var headerName: String { self == .key ? "__key_schema_id" : "__value_schema_id" }
}

/// How a record names its schema: in a header, or else before the payload.
///
/// | byte 0 | the following bytes |
/// | --- | --- |
/// | 0 | the ID, 4 bytes, big-endian |
/// | 1 | the GUID, 16 bytes |
public enum SchemaID: Hashable, Sendable, CustomStringConvertible {
    case number(Int32)
    case guid(SchemaGUID)

    /// Nil if the bytes do not begin with an ID.
    @inlinable public init?(prefixOf bytes: RawSpan) {
        guard bytes.byteCount >= 5 else { return nil }
        switch bytes.unsafeLoad(as: UInt8.self) {
        case 0: self = .number(bytes.unsafeLoadUnaligned(fromByteOffset: 1, as: Int32.self).bigEndian)
        case 1 where bytes.byteCount >= 17: self = .guid(SchemaGUID(bytes.extracting(1..<17)))
        default: return nil
        }
    }

    @inlinable public var byteCount: Int { if case .number = self { 5 } else { 17 } }

    public var bytes: [UInt8] {
        switch self {
        case .number(let number): [0] + Self.bigEndianBytes(number)
        case .guid(let guid): [1] + Self.bigEndianBytes(guid.value)
        }
    }

    private static func bigEndianBytes(_ value: some FixedWidthInteger) -> [UInt8] {
        (0..<value.bitWidth / 8).reversed().map { UInt8(truncatingIfNeeded: value >> (8 * $0)) }
    }

    /// The parts of the registry's path for the schema.
    public var path: [String] {
        if case .number = self {
            ["schemas", "ids", description]
        } else {
            ["schemas", "guids", description]
        }
    }

    public var description: String {
        switch self {
        case .number(let number): "\(number)"
        case .guid(let guid): guid.description
        }
    }
}

/// A key or value, split into its schema's ID and its payload.
public struct FramedPayload: Sendable {
    public let id: SchemaID
    public let payload: [UInt8]

    /// Nil if no schema is named.
    /// - Parameter header: the value of the last header with the part's `headerName`.
    public init?(_ bytes: [UInt8], header: [UInt8]?) {
        let named = header ?? bytes
        guard let id = SchemaID(prefixOf: named.span.bytes) else { return nil }
        self.id = id
        // Protobuf's message indexes follow the ID also in a header.
        payload = Array(named.dropFirst(id.byteCount)) + (header == nil ? [] : bytes)
    }
}

/// The MD5 hash of a schema, which names it in every registry. It is written like a UUID.
public struct SchemaGUID: Hashable, Sendable, LosslessStringConvertible {
    let value: UInt128

    /// - Parameter bytes: exactly 16.
    public init(_ bytes: RawSpan) { value = bytes.unsafeLoadUnaligned(as: UInt128.self).bigEndian }

    public init?(_ text: String) {
        let digits = text.filter { $0 != "-" }
        guard digits.utf8.count == 32, let value = UInt128(digits, radix: 16) else { return nil }
        self.value = value
    }

    public var description: String { Hexadecimal.uuid(value) }
}
