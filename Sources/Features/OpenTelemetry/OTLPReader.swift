public import ProtobufWire

/// Why a message of OpenTelemetry is refused.
public enum ProtobufError: WireFailure, Equatable, Sendable {
    case malformed
    /// The position counts from the start of the outermost message.
    case tooDeep(position: Int)
    case tooLarge(maximumByteCount: Int)

    public init(malformed reason: String) { self = .malformed }

    public static var refusesOverflow: Bool { true }

    /// No message of OpenTelemetry has groups.
    public static func checkGroup(depth: Int) throws(ProtobufError) { throw .malformed }
}

/// Reads the fields of an untrusted message of OpenTelemetry's protocol.
public struct OTLPReader {
    private let message: ArraySlice<UInt8>
    private var cursor: ProtobufCursor<ProtobufError>

    init(_ message: ArraySlice<UInt8>) { (self.message, cursor) = (message, .init(0..<message.count)) }

    /// The bytes of a field that is not repeated; of several the last counts.
    public static func value(of number: Int, in message: ArraySlice<UInt8>) throws(ProtobufError)
        -> ArraySlice<UInt8>
    {
        var reader = OTLPReader(message)
        var found: ArraySlice<UInt8> = []
        while let field = try reader.next() {
            if field.number == number { found = field.value }
        }
        return found
    }

    /// The next field. The value of a number is empty.
    mutating func next() throws(ProtobufError) -> (number: Int, type: WireType, value: ArraySlice<UInt8>)? {
        let message = message
        guard let tag = try cursor.tag(in: message.span) else { return nil }
        let range = try cursor.value(tag, in: message.span, depth: 0).range
        return (tag.number, tag.type, message.dropFirst(range.lowerBound).prefix(range.count))
    }
}
