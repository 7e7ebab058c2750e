internal import Base

/// Reads a payload of a writer's schema as a value of a reader's schema.
struct PayloadResolver {
    let readers: TypeTable
    let writers: TypeTable
    /// The size of the reader's schema, which bounds the work for a default.
    private let schemaByteCount: Int
    /// The defaults that were needed, by the type of the record and the index of the field.
    private var defaults: [TypeIndex: [Int: AvroValue]] = [:]

    init(readers: TypeTable, writers: TypeTable, schemaByteCount: Int) {
        self.readers = readers
        self.writers = writers
        self.schemaByteCount = schemaByteCount
    }

    mutating func read(
        _ written: TypeIndex, as wanted: TypeIndex, from input: inout PayloadReader, depth: Int
    ) throws(Refusal) -> AvroValue {
        try input.beginValue(depth: depth)
        let (reader, writer) = (readers[wanted], writers[written])
        if writer.kind == .union {
            return try read(input.branch(of: writer), as: wanted, from: &input, depth: depth)
        }
        if reader.kind == .union,
            let branch = try Resolution.branch(of: reader, in: readers, for: writer, steps: &input.steps)
        {
            let value = try read(written, as: branch, from: &input, depth: depth)
            return .named(readers[branch].name?.simple ?? readers[branch].label, value)
        }
        guard Resolution.matches(reader, writer), reader.size == writer.size else {
            throw Refusal("the reader's \(reader.title) cannot read the writer's \(writer.title)")
        }
        if let scalar = try input.scalar(of: writer) {
            let value = try Self.promoted(scalar, to: reader)
            // The writer's scale and unit say what the data mean.
            return (writer.logicalType ?? reader.logicalType).map { .logical($0, value) } ?? value
        }
        if reader.kind == .record {
            return try readFields(of: writer, as: wanted, from: &input, depth: depth + 1)
        }
        var entries: [AvroValue.Entry] = []
        var items = PayloadReader.Items()
        while try input.hasNext(&items) {
            do {
                let key = reader.kind == .map ? try input.string() : ""
                entries.append(
                    (key, try read(writer.parts[0], as: reader.parts[0], from: &input, depth: depth + 1)))
            } catch {
                throw error.within(.item(items.index))
            }
        }
        return reader.kind == .map ? .object(entries) : .array(entries.map { $0.value })
    }

    private static func promoted(_ scalar: AvroValue, to reader: AvroType) throws(Refusal) -> AvroValue {
        switch (scalar, reader.kind) {
        case (.integer(let number), .float): return .real(Double(Float(number)))
        case (.integer(let number), .double): return .real(Double(number))
        case (.text(let text), .bytes): return .bytes(Array(text.utf8))
        case (.bytes(let bytes), .string):
            guard let text = String(validating: bytes, as: UTF8.self) else { throw PayloadReader.notUTF8 }
            return .text(text)
        case (.text(let symbol), .enum) where reader.indexes[symbol] == nil:
            guard let substitute = reader.definition?.defaultSymbol else {
                throw Refusal("the reader's \(reader.title) has neither \(quotedText(symbol)) nor a default")
            }
            return .text(substitute)
        default: return scalar
        }
    }

    private mutating func readFields(
        of writer: AvroType, as wanted: TypeIndex, from input: inout PayloadReader, depth: Int
    ) throws(Refusal) -> AvroValue {
        let fields = readers[wanted].fields
        var entries: [AvroValue.Entry] = fields.map { ($0.name, .null) }
        // Through aliases, several of the reader's fields can have the same source.
        var pairs: [(source: Int, target: Int)] = []
        for (index, field) in fields.enumerated() {
            if readers[wanted] === writer {
                pairs.append((index, index))
            } else if let source = Resolution.source(of: field, in: writer) {
                pairs.append((source, index))
            } else {
                entries[index].value = try defaultValue(ofField: index, in: wanted, depth: depth)
            }
        }
        var pending = pairs.sorted { $0.source < $1.source }[...]
        for (source, part) in writer.parts.enumerated() {
            do {
                let start = input.position
                if pending.first?.source != source { try input.skip(part, of: writers, depth: depth) }
                while pending.first?.source == source, let target = pending.popFirst()?.target {
                    input.position = start
                    entries[target].value = try read(
                        part, as: fields[target].type, from: &input, depth: depth)
                }
            } catch {
                throw error.within(.field(writer.fields[source].name))
            }
        }
        return .object(entries)
    }

    /// A default is written and read again, which gives it the form of any other value of its type.
    private mutating func defaultValue(
        ofField index: Int, in record: TypeIndex, depth: Int
    ) throws(Refusal) -> AvroValue {
        if let value = defaults[record]?[index] { return value }
        let field = readers[record].fields[index]
        do {
            var writer = PayloadWriter(types: readers, inputByteCount: schemaByteCount)
            try writer.writeDefault(of: field, depth: depth)
            let payload = writer.bytes
            var input = PayloadReader(payload.span.bytes)
            var resolver = PayloadResolver(
                readers: readers, writers: readers, schemaByteCount: schemaByteCount)
            let value = try resolver.read(field.type, as: field.type, from: &input, depth: depth)
            defaults[record, default: [:]][index] = value
            return value
        } catch {
            throw error.within(.field(field.name))
        }
    }
}
