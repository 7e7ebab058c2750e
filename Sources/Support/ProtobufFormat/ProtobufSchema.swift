public import SchemaFormat
public import TextFormats

/// A .proto file with its imports, in the syntax proto2 or proto3.
public struct ProtobufSchema: ParsedSchema {
    public let footprint: Footprint
    let file: ProtoFile
    let pool: TypePool
    let linked: LinkedFile
    private let canonicalText: String

    /// - Parameter text: the text of the file, or its `FileDescriptorProto` in Base64. References can have
    ///   either form too.
    public init(_ text: String, references: [ReferencedSchema]) throws(SchemaError) {
        file = try ImportLoader.parse(text)
        canonicalText = try ProtoPrinter.canonical(file)
        var footprint: Footprint
        (pool, linked, footprint) = try ImportLoader.link(file, references: references)
        footprint.ownByteCount += canonicalText.utf8.count
        self.footprint = footprint
    }

    public func checkAsNew() throws(SchemaError) {
        if let flaw = file.flaw ?? linked.missingImport { throw flaw }
    }

    public func text(_ form: SchemaForm) -> String {
        switch form {
        case .canonical, .resolved: return canonicalText
        case .normalized:
            return ProtoPrinter.normalized(Normalizer(pool: pool, scope: linked.scope).normalized(file))
        case .serialized:
            let writer = DescriptorWriter(pool: pool, scope: linked.scope, isProto3: file.syntax == .proto3)
            return Base64.text(writer.encoded(file))
        }
    }

    public func incompatibilities(reading writer: Self, policy: CompatibilityPolicy) throws(SchemaError)
        -> [Incompatibility]
    {
        try Comparison.incompatibilities(reader: self, writer: writer)
    }

    private var indexes: MessageIndexes { MessageIndexes(pool: pool, roots: linked.messages) }

    public func recordName(of payload: RawSpan) -> String? {
        (try? indexes.read(Span(_bytes: payload))).map { pool.messages[$0.type].fullName }
    }

    public func selector(ofMessage name: String?) throws(SchemaError) -> [UInt8] {
        try indexes.find(name).selector
    }

    public func validate(_ payload: RawSpan, stepsLeft: inout Int) throws(SchemaError) {
        let bytes = Span<UInt8>(_bytes: payload)
        let (type, start) = try indexes.read(bytes)
        do {
            try RecordValidator(pool: pool).validate(type, at: start..<bytes.count, in: bytes)
        } catch {
            throw error.within(pool.messages[type].localName).schemaError
        }
    }

    public func decode(_ payload: RawSpan, into json: inout JSONText) throws(SchemaError) {
        let bytes = Span<UInt8>(_bytes: payload)
        let (type, start) = try indexes.read(bytes)
        let decoder = RecordDecoder(
            pool: pool, bytes: bytes.indices.map { bytes[$0] }, startByteCount: json.bytes.count)
        do {
            try decoder.decode(type, from: start, into: &json)
        } catch {
            throw error.within(pool.messages[type].localName).schemaError
        }
    }

    public func locatingEncode(_ value: OrderedJSON, message: String?) throws(EncodingFault) -> [UInt8] {
        let (type, selector): (Int, [UInt8])
        do {
            (type, selector) = try indexes.find(message)
        } catch {
            throw EncodingFault(error)
        }
        do {
            return try selector + RecordEncoder(pool: pool).encoded(value, message: type)
        } catch {
            throw EncodingFault(
                error.within(pool.messages[type].localName).schemaError, path: error.keys.reversed())
        }
    }
}
