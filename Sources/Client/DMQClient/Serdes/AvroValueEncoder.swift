internal import AvroFormat
internal import Base
internal import FoundationEssentials
internal import SchemaFormat

/// Turns an `Encodable` value into an `AvroValue`, which a schema then checks and writes. Each value has an
/// encoder of its own, because containers may be filled in any order.
final class AvroValueEncoder: Encoder, SingleValueEncodingContainer {
    private enum Content {
        case scalar(AvroValue)
        case list, object
    }

    private let path: CodingPath?
    private var content = Content.object
    private var children: [(key: String, encoder: AvroValueEncoder)] = []
    private var typeName: String?

    private init(path: CodingPath?) { self.path = path }

    static func value(of value: some Encodable) throws -> AvroValue {
        let encoder = AvroValueEncoder(path: nil)
        try encoder.encode(value)
        return encoder.result
    }

    var codingPath: [any CodingKey] { path?.keys ?? [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        KeyedEncodingContainer(Fields<Key>(owner: self))
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        content = .list
        return Items(owner: self)
    }

    func singleValueContainer() -> any SingleValueEncodingContainer { self }

    func encodeNil() { content = .scalar(.null) }

    func encode<Value: Encodable>(_ value: Value) throws {
        if let scalar = Self.scalar(value) {
            content = .scalar(scalar)
            return
        }
        // This ends cycles of objects. The case of an enum adds two levels that the payload does not have.
        if let path, path.depth > 3 * SchemaLimits.depth {
            throw SchemaError.beyondLimit("the nesting exceeds the limit of \(SchemaLimits.depth) levels")
        }
        typeName = _typeName(Value.self, qualified: false)
        try value.encode(to: self)
    }

    /// Types are compared before the cast, which is slow and would take any empty array for bytes.
    private static func scalar<Value>(_ value: Value) -> AvroValue? {
        func exactly<Other>(_ type: Other.Type) -> Other? { Value.self == type ? value as? Other : nil }
        if let text = exactly(String.self) { return .text(text) }
        if let number = exactly(Int.self) { return .integer(Int64(number)) }
        if let flag = exactly(Bool.self) { return .boolean(flag) }
        if let number = exactly(Double.self) { return .real(number) }
        if let number = exactly(Float.self) { return .real(Double(number)) }
        if let bytes = exactly([UInt8].self) { return .bytes(bytes) }
        if let data = exactly(Data.self) { return .bytes([UInt8](data)) }
        if let number = exactly(Decimal.self) { return .digits(number.description) }
        if let id = exactly(UUID.self) { return .text(id.uuidString.lowercased()) }
        if let url = exactly(URL.self) { return .text(url.absoluteString) }
        if let date = exactly(Date.self) {
            let microseconds = (date.timeIntervalSince1970 * 1e6).rounded()
            return Int64(exactly: microseconds).map { .instant(microseconds: $0) } ?? .real(microseconds)
        }
        guard let number = value as? any BinaryInteger else { return nil }
        return Int64(exactly: number).map { .integer($0) } ?? .digits(number.description)
    }

    private var result: AvroValue {
        let value: AvroValue =
            switch content {
            case .scalar(let value): value
            case .list: .array(children.map { $0.encoder.result })
            // Dictionaries have a random order, but equal keys of records need equal bytes.
            case .object: .object(children.sorted { $0.key < $1.key }.map { ($0.key, $0.encoder.result) })
            }
        return typeName.map { .named($0, value) } ?? value
    }

    private func addChild(_ key: some CodingKey) -> AvroValueEncoder {
        let child = AvroValueEncoder(path: CodingPath(key, in: path))
        children.append((key.stringValue, child))
        return child
    }

    /// A nested container may be asked for again.
    private func child(_ key: some CodingKey) -> AvroValueEncoder {
        children.last { $0.key == key.stringValue }?.encoder ?? addChild(key)
    }

    private struct Fields<Key: CodingKey>: KeyedEncodingContainerProtocol {
        let owner: AvroValueEncoder

        var codingPath: [any CodingKey] { owner.codingPath }

        func encodeNil(forKey key: Key) { owner.addChild(key).encodeNil() }
        func encode(_ value: some Encodable, forKey key: Key) throws { try owner.addChild(key).encode(value) }

        // By default these leave nil out, so that the field would get its default instead of null.
        func encodeIfPresent(_ value: (some Encodable)?, forKey key: Key) throws {
            try encode(value, forKey: key)
        }
        func encodeIfPresent(_ value: Bool?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: String?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: Double?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: Float?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: Int?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: Int8?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: Int16?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: Int32?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: Int64?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: UInt?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: UInt8?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: UInt16?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: UInt32?, forKey key: Key) throws { try encode(value, forKey: key) }
        func encodeIfPresent(_ value: UInt64?, forKey key: Key) throws { try encode(value, forKey: key) }

        func nestedContainer<Nested>(keyedBy type: Nested.Type, forKey key: Key) -> KeyedEncodingContainer<
            Nested
        > {
            owner.child(key).container(keyedBy: type)
        }

        func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
            owner.child(key).unkeyedContainer()
        }

        func superEncoder() -> any Encoder { owner.child(CodingPath.Step.superclass) }
        func superEncoder(forKey key: Key) -> any Encoder { owner.child(key) }
    }

    private struct Items: UnkeyedEncodingContainer {
        let owner: AvroValueEncoder

        var codingPath: [any CodingKey] { owner.codingPath }
        var count: Int { owner.children.count }

        func encodeNil() { addItem().encodeNil() }
        func encode(_ value: some Encodable) throws { try addItem().encode(value) }

        func nestedContainer<Nested>(keyedBy type: Nested.Type) -> KeyedEncodingContainer<Nested> {
            addItem().container(keyedBy: type)
        }

        func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { addItem().unkeyedContainer() }
        func superEncoder() -> any Encoder { addItem() }

        private func addItem() -> AvroValueEncoder { owner.addChild(CodingPath.Step(intValue: count)) }
    }
}
