internal import AvroFormat
internal import FoundationEssentials

/// Turns an `AvroValue` into a `Decodable` value.
struct AvroValueDecoder: Decoder, SingleValueDecodingContainer {
    private let value: AvroValue
    /// The name of the value's branch, if it is in a union.
    private var branch: String?
    private var logicalType: LogicalType?
    private let path: CodingPath?

    init(_ value: AvroValue, path: CodingPath? = nil) {
        var value = value
        if case .named(let name, let inner) = value { (branch, value) = (name, inner) }
        if case .logical(let type, let inner) = value { (logicalType, value) = (type, inner) }
        self.value = value
        self.path = path
    }

    var codingPath: [any CodingKey] { path?.keys ?? [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        let entries: [AvroValue.Entry]? = if case .object(let entries) = value { entries } else { nil }
        var fields = NameDictionary<AvroValue>((entries ?? []).lazy.map { ($0.key, $0.value) }) { _, last in
            last
        }
        if let name = enumCase(among: type), fields[name] == nil {
            // The associated values are the branch's fields, or else the one without a label is all of it.
            let whole: AvroValue = logicalType.map { .logical($0, value) } ?? value
            fields = [name: .object((entries ?? []) + [("_0", whole)])]
        } else if entries == nil {
            throw mismatch(KeyedDecodingContainer<Key>.self)
        }
        return KeyedDecodingContainer(Fields<Key>(fields: fields, path: path))
    }

    /// The key that is named after the branch, which an enum with associated values has.
    private func enumCase<Key: CodingKey>(among type: Key.Type) -> String? {
        // The keys of a dictionary accept every name.
        guard let branch, Key(stringValue: "") == nil else { return nil }
        return [branch.prefix(1).lowercased() + branch.dropFirst(), branch].first {
            Key(stringValue: $0) != nil
        }
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        guard case .array(let items) = value else { throw mismatch([Any].self) }
        return Items(items: items, path: path)
    }

    func singleValueContainer() -> any SingleValueDecodingContainer { self }

    func decodeNil() -> Bool { if case .null = value { true } else { false } }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        func required<Scalar>(_ scalar: Scalar?) throws -> Value {
            guard let result = scalar as? Value else { throw mismatch(type) }
            return result
        }
        if type == String.self { return try required(text) }
        if type == Int.self { return try required(integer.map { Int($0) }) }
        if type == Bool.self { return try required(boolean) }
        if type == Double.self { return try required(real) }
        if type == Float.self { return try required(real.map { Float($0) }) }
        if type == Date.self { return try required(date) }
        if type == Decimal.self { return try required(decimal) }
        if type == URL.self { return try required(text.flatMap { URL(string: $0) }) }
        if case .bytes(let bytes) = value {
            if type == [UInt8].self { return try required(bytes) }
            if type == Data.self { return try required(Data(bytes)) }
        }
        guard let integerType = type as? any BinaryInteger.Type else { return try Value(from: self) }
        return try required(integer.flatMap { integerType.init(exactly: $0) })
    }

    private var boolean: Bool? { if case .boolean(let flag) = value { flag } else { nil } }
    private var integer: Int64? { if case .integer(let number) = value { number } else { nil } }
    private var text: String? {
        if case .text(let text) = value { text } else { logicalType?.text(of: value) }
    }
    private var real: Double? {
        if case .real(let number) = value { number } else { digits.flatMap { Double($0) } }
    }
    private var decimal: Decimal? { digits.flatMap { Decimal(string: $0) } }

    private var digits: String? {
        switch (value, logicalType) {
        case (.integer(let number), _): String(number)
        case (.real(let number), _): String(number)
        case (.bytes, .decimal): text
        default: nil
        }
    }

    private var date: Date? {
        guard case .time(let time) = logicalType, let integer else { return nil }
        let (seconds, rest) = (Int128(integer) * time.unitNanoseconds).quotientAndRemainder(
            dividingBy: 1_000_000_000)
        return Date(timeIntervalSince1970: Double(seconds) + Double(rest) / 1e9)
    }

    private func mismatch(_ type: Any.Type) -> DecodingError {
        let context = DecodingError.Context(
            codingPath: codingPath, debugDescription: "expected \(type), found \(value.title)")
        return decodeNil() ? .valueNotFound(type, context) : .typeMismatch(type, context)
    }

    private struct Fields<Key: CodingKey>: KeyedDecodingContainerProtocol {
        let fields: NameDictionary<AvroValue>
        let path: CodingPath?

        var codingPath: [any CodingKey] { path?.keys ?? [] }
        var allKeys: [Key] { fields.keys.compactMap { Key(stringValue: $0) } }

        func contains(_ key: Key) -> Bool { fields[key.stringValue] != nil }
        func decodeNil(forKey key: Key) throws -> Bool { try field(key).decodeNil() }

        func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
            try field(key).decode(type)
        }

        func nestedContainer<Nested>(keyedBy type: Nested.Type, forKey key: Key) throws
            -> KeyedDecodingContainer<Nested>
        {
            try field(key).container(keyedBy: type)
        }

        func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
            try field(key).unkeyedContainer()
        }

        func superDecoder() throws -> any Decoder { try field(CodingPath.Step.superclass) }
        func superDecoder(forKey key: Key) throws -> any Decoder { try field(key) }

        private func field(_ key: some CodingKey) throws -> AvroValueDecoder {
            guard let value = fields[key.stringValue] else {
                let problem = "the schema has no field \"\(key.stringValue)\""
                throw DecodingError.keyNotFound(key, .init(codingPath: codingPath, debugDescription: problem))
            }
            return AvroValueDecoder(value, path: CodingPath(key, in: path))
        }
    }

    private struct Items: UnkeyedDecodingContainer {
        let items: [AvroValue]
        let path: CodingPath?
        var currentIndex = 0

        var codingPath: [any CodingKey] { path?.keys ?? [] }
        var count: Int? { items.count }
        var isAtEnd: Bool { currentIndex == items.count }

        mutating func decodeNil() throws -> Bool {
            let isNil = try readItem { $0.decodeNil() }
            if !isNil { currentIndex -= 1 }
            return isNil
        }

        mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
            try readItem { try $0.decode(type) }
        }

        mutating func nestedContainer<Nested>(keyedBy type: Nested.Type) throws -> KeyedDecodingContainer<
            Nested
        > {
            try readItem { try $0.container(keyedBy: type) }
        }

        mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
            try readItem { try $0.unkeyedContainer() }
        }

        mutating func superDecoder() throws -> any Decoder { try readItem { $0 } }

        /// After a failure the item is still the current one, so that it can be read as another type.
        private mutating func readItem<Result>(_ read: (AvroValueDecoder) throws -> Result) throws -> Result {
            if isAtEnd {
                throw DecodingError.dataCorruptedError(
                    in: self, debugDescription: "the array has too few items")
            }
            let step = CodingPath.Step(intValue: currentIndex)
            let result = try read(AvroValueDecoder(items[currentIndex], path: CodingPath(step, in: path)))
            currentIndex += 1
            return result
        }
    }
}
