import DMQClient
import RecordFormat

/// Turns a record into a line of `kafka-console-consumer`, as Kafka's default formatter does.
struct LineFormatter: Sendable {
    /// The fields in the order of a line. The property `print.NAME` chooses each.
    private enum Field: String, CaseIterable {
        case timestamp, partition, offset, headers, key, value
    }

    /// The classes in `org.apache.kafka.common.serialization` that dmq serves.
    private enum Deserializer: String, CaseIterable {
        case string = "String"
        case short = "Short"
        case integer = "Integer"
        case long = "Long"
        case float = "Float"
        case double = "Double"

        init?(_ name: String?) throws(ToolError) {
            guard let name, !name.isEmpty else { return nil }
            let prefix = "org.apache.kafka.common.serialization."
            guard let found = Self.allCases.first(where: { name == "\(prefix)\($0.rawValue)Deserializer" })
            else {
                throw .usage("dmq does not serve \(name); use dmq consume --format or --json")
            }
            self = found
        }

        func text(_ bytes: [UInt8]) throws(ToolError) -> String {
            let bits = bytes.prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
            switch (self, bytes.count) {
            case (.string, _): return String(decoding: bytes, as: UTF8.self)
            case (.short, 2): return "\(Int16(truncatingIfNeeded: bits))"
            case (.integer, 4): return "\(Int32(truncatingIfNeeded: bits))"
            case (.long, 8): return "\(Int64(bitPattern: bits))"
            case (.float, 4): return Float(bitPattern: UInt32(bits)).javaText
            case (.double, 8): return Double(bitPattern: bits).javaText
            default: throw .failed("\(rawValue)Deserializer cannot read \(bytes.count) bytes")
            }
        }
    }

    private let fields: [Field]
    private let fieldSeparator: [UInt8]
    private let lineSeparator: [UInt8]
    private let headersSeparator: [UInt8]
    private let nullLiteral: [UInt8]
    private var deserializers: [Field: Deserializer] = [:]

    init(_ arguments: ToolArguments) throws {
        let properties = try ToolProperties(arguments, file: "formatter-config", pairs: "formatter-property")
        switch try arguments.text("formatter")?.fields(".").last {
        case nil, "DefaultMessageFormatter":
            fields = Field.allCases.filter { properties.flag("print.\($0.rawValue)") ?? ($0 == .value) }
        case "NoOpMessageFormatter": fields = []
        case let name?:
            throw ToolError.usage(
                "dmq does not serve \(name); use dmq consume --format, or dmq group describe")
        }
        for name in ["print.epoch", "print.delivery"] where properties.flag(name) == true {
            throw ToolError.usage("dmq does not serve \(name); use dmq consume --json")
        }
        fieldSeparator = properties.bytes("key.separator", default: "\t")
        lineSeparator = properties.bytes("line.separator", default: "\n")
        headersSeparator = properties.bytes("headers.separator", default: ",")
        nullLiteral = properties.bytes("null.literal", default: "null")
        for field in [Field.headers, .key, .value] {
            let option = try arguments.text("\(field.rawValue)-deserializer")
            deserializers[field] = try Deserializer(properties["\(field.rawValue).deserializer"] ?? option)
        }
    }

    func line(_ record: ConsumerRecord) throws -> [UInt8] {
        if fields.isEmpty { return [] }
        return Array(try fields.map { try text($0, record) }.joined(separator: fieldSeparator))
            + lineSeparator
    }

    private func text(_ field: Field, _ record: ConsumerRecord) throws -> [UInt8] {
        func decoded(_ bytes: [UInt8]?) throws -> [UInt8] {
            guard let bytes else { return nullLiteral }
            return try deserializers[field].map { Array(try $0.text(bytes).utf8) } ?? bytes
        }
        switch field {
        case .timestamp: return Array("\(record.timestampType.name):\(record.timestamp.rawValue)".utf8)
        case .partition: return Array("Partition:\(record.partition.partition)".utf8)
        case .offset: return Array("Offset:\(record.offset)".utf8)
        case .headers:
            if record.headers.isEmpty { return Array("NO_HEADERS".utf8) }
            let pairs = try record.headers.map { try $0.key + [UInt8(ascii: ":")] + decoded($0.value) }
            return Array(pairs.joined(separator: headersSeparator))
        case .key: return try decoded(record.key)
        case .value: return try decoded(record.value)
        }
    }
}
