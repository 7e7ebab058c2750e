/// The messages that have a JSON form of their own.
enum WellKnownType {
    case any, timestamp, duration, fieldMask, value
    /// A message that is written as its only field: `Struct`, `ListValue`, `Int32Value` and the like.
    case wrapper

    private static let package = "google.protobuf."

    /// Anyone can declare a message with such a name, so the fields must be the expected ones too.
    init?(_ message: MessageType, in pool: TypePool) {
        guard message.fullName.hasPrefix(Self.package), message.fields.last?.number == message.fields.count,
            message.requiredCount == 0,
            let (type, fields) = Self.expectation(String(message.fullName.dropFirst(Self.package.count))),
            message.fields.map({ Self.shape(of: $0, in: pool) }) == fields
        else { return nil }
        self = type
    }

    private static func expectation(_ name: String) -> (WellKnownType, fields: [String])? {
        switch name {
        case "Any": (.any, ["string", "bytes"])
        case "Timestamp": (.timestamp, ["int64", "int32"])
        case "Duration": (.duration, ["int64", "int32"])
        case "FieldMask": (.fieldMask, ["repeated string"])
        case "Struct": (.wrapper, ["repeated .\(package)Struct.FieldsEntry"])
        case "ListValue": (.wrapper, ["repeated .\(package)Value"])
        case "Value":
            (
                .value,
                [
                    ".\(package)NullValue", "double", "string", "bool", ".\(package)Struct",
                    ".\(package)ListValue",
                ]
            )
        case "DoubleValue", "FloatValue", "Int64Value", "UInt64Value", "Int32Value", "UInt32Value",
            "BoolValue",
            "StringValue", "BytesValue":
            (.wrapper, [name.dropLast("Value".count).lowercased()])
        default: nil
        }
    }

    private static func shape(of field: Field, in pool: TypePool) -> String {
        (field.isRepeated ? "repeated " : "") + pool.absoluteName(of: field.type)
    }
}
