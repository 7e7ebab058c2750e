internal import Base
public import SchemaFormat
public import TextFormats

/// A schema of Apache Avro 1.12.
///
/// Its records have this form as JSON:
///
/// | type | `decode` writes | `encode` also reads |
/// | --- | --- | --- |
/// | float, double | a number, `"NaN"`, `"Infinity"`, `"-Infinity"` | |
/// | bytes, fixed | `"0x00ff"` | text with one character for each byte |
/// | decimal | `"12.30"` | a number |
/// | date, time, timestamp | `"2026-01-31"`, `"23:59:59.123"`, `"2026-01-31T23:59:59.123Z"` | the number |
/// | record | an object | an object without the fields that have defaults |
/// | union | the value if it tells its branch, else `{"long": 1}` | either form |
///
/// A value that is outside the range of its logical type has the form of the underlying type.
public struct AvroSchema: ParsedSchema {
    public let footprint: Footprint
    let types: TypeTable
    let root: TypeIndex
    /// The outermost types of the references, which the canonical form only names.
    private let referenced: Set<TypeIndex>
    private let textByteCount: Int
    private let misspelling: SchemaError?

    public init(_ text: String, references: [ReferencedSchema] = []) throws(SchemaError) {
        var parser = SchemaParser()
        var referenced: Set<TypeIndex> = []
        for reference in references {
            do throws(Refusal) {
                referenced.insert(try parser.add(reference))
            } catch {
                throw error.schemaError(prefix: "in the reference \(quotedText(reference.name)): ")
            }
        }
        do throws(Refusal) {
            root = try parser.parse(text)
            types = parser.types
            try types.checkNesting(from: root, except: referenced)
            if !referenced.isEmpty { try types.checkNesting(from: root, except: []) }
        } catch {
            throw error.schemaError()
        }
        self.referenced = referenced
        footprint = parser.footprint
        misspelling = parser.misspelling
        textByteCount = references.reduce(text.utf8.count) { $0 + $1.text.utf8.count }
    }

    public func checkAsNew() throws(SchemaError) {
        if let misspelling { throw misspelling }
        var defaults = DefaultCheck(types: types, checksSymbols: false)
        do throws(Refusal) {
            try defaults.checkOwnFields()
        } catch {
            throw error.schemaError()
        }
    }

    public func text(_ form: SchemaForm) -> String {
        var printer = SchemaPrinter(
            types: types, normalizes: form == .normalized, known: form == .resolved ? [] : referenced)
        return JavaJSON.text(printer.json(root, in: ""))
    }

    public func incompatibilities(
        reading writer: AvroSchema, policy: CompatibilityPolicy
    ) throws(SchemaError) -> [Incompatibility] {
        var comparison = SchemaComparison(reader: self, writer: writer)
        do throws(Refusal) {
            return try comparison.incompatibilities()
        } catch {
            throw error.schemaError()
        }
    }

    /// For a union of records, the name of the payload's branch.
    public func recordName(of payload: RawSpan) -> String? {
        var type = types[root]
        if type.kind == .union {
            var input = PayloadReader(payload)
            guard let branch = try? input.branch(of: type) else { return nil }
            type = types[branch]
        }
        return type.kind == .record ? type.label : nil
    }

    public func validate(_ payload: RawSpan, stepsLeft: inout Int) throws(SchemaError) {
        var input = PayloadReader(payload, stepLimit: stepsLeft)
        defer { stepsLeft -= input.steps.spent }
        do throws(Refusal) {
            try input.skip(root, of: types, depth: 0)
            try input.checkEnd()
        } catch {
            throw error.dataError(in: types[root])
        }
    }

    public func decode(_ payload: RawSpan, into json: inout JSONText) throws(SchemaError) {
        var input = PayloadReader(payload)
        let printer = PayloadPrinter(types: types, start: json.bytes.count)
        do throws(Refusal) {
            try printer.write(root, from: &input, to: &json, depth: 0)
            try input.checkEnd()
        } catch {
            throw error.dataError(in: types[root])
        }
    }

    public func locatingEncode(_ value: OrderedJSON, message: String?) throws(EncodingFault) -> [UInt8] {
        try written(AvroValue(value))
    }

    /// The payload for a value of a program.
    public func payload(of value: AvroValue) throws(SchemaError) -> [UInt8] {
        do {
            return try written(value)
        } catch {
            throw error.error
        }
    }

    private func written(_ value: AvroValue) throws(EncodingFault) -> [UInt8] {
        // The schema counts as input, because it has the defaults.
        var writer = PayloadWriter(types: types, inputByteCount: value.weight + textByteCount)
        do throws(Refusal) {
            try writer.write(value, as: root, depth: 0)
        } catch {
            throw EncodingFault(error.dataError(in: types[root]), path: error.keys.reversed())
        }
        return writer.bytes
    }

    /// Reads a payload of another schema, or of this one, as a value of this schema.
    public func value(of payload: RawSpan, writtenWith writer: AvroSchema) throws(SchemaError) -> AvroValue {
        var input = PayloadReader(payload)
        var resolver = PayloadResolver(readers: types, writers: writer.types, schemaByteCount: textByteCount)
        do throws(Refusal) {
            let value = try resolver.read(writer.root, as: root, from: &input, depth: 0)
            try input.checkEnd()
            return value
        } catch {
            throw error.dataError(in: types[root])
        }
    }
}
