internal import TextFormats

/// The meaning that a schema gives to numbers or bytes.
public enum LogicalType: Sendable, Equatable {
    case decimal(DecimalType)
    case time(TimeType)
    case uuid
    /// `duration` and `big-decimal`, whose values are shown as bytes.
    case opaque

    /// Nil for an unknown or invalid logical type, which the specification says to ignore.
    init?(_ properties: OrderedFields, of kind: AvroType.Kind, size: Int) {
        guard let name = properties["logicalType"]?.text else { return nil }
        switch (name, kind, size) {
        case ("decimal", .bytes, _), ("decimal", .fixed, _):
            guard let decimal = DecimalType(properties, size: kind == .fixed ? size : nil) else { return nil }
            self = .decimal(decimal)
        case ("uuid", .string, _), ("uuid", .fixed, 16): self = .uuid
        case ("duration", .fixed, 12), ("big-decimal", .bytes, _): self = .opaque
        default:
            guard let time = TimeType(name, of: kind) else { return nil }
            self = .time(time)
        }
    }

    /// A value of the underlying type as people write it; nil if it has no such form.
    public func text(of value: AvroValue) -> String? {
        switch (self, value) {
        case (.time(let time), .integer(let number)): time.text(of: number)
        case (.decimal(let decimal), .bytes(let bytes)): decimal.text(of: bytes)
        case (.uuid, .bytes(let bytes)) where bytes.count == 16: BytesText.uuid(bytes)
        default: nil
        }
    }
}
