internal import SchemaFormat
internal import TextFormats

/// Writes a payload as JSON, in the form that `AvroSchema` describes.
struct PayloadPrinter {
    let types: TypeTable
    /// The size of the JSON text before this payload.
    let start: Int

    /// Branches of larger unions always get labels, which bounds the work for each value.
    private static let comparedBranchCount = 16

    func write(
        _ index: TypeIndex, from input: inout PayloadReader, to json: inout JSONText, depth: Int
    ) throws(Refusal) {
        try input.beginValue(depth: depth)
        let type = types[index]
        if let value = try input.scalar(of: type) {
            Self.shown(value, of: type).write(to: &json)
        } else if type.kind == .union {
            try writeBranch(of: type, from: &input, to: &json, depth: depth)
        } else if type.kind == .array {
            try json.array { json throws(Refusal) in
                try writeItems(of: type, from: &input, to: &json, depth: depth + 1)
            }
        } else {
            try json.object { json throws(Refusal) in
                if type.kind == .map {
                    try writeItems(of: type, from: &input, to: &json, depth: depth + 1)
                } else {
                    try writeFields(of: type, from: &input, to: &json, depth: depth + 1)
                }
            }
        }
        if json.bytes.count - start > SchemaLimits.decodedByteCount {
            throw Refusal(
                "the JSON exceeds the limit of \(SchemaLimits.decodedByteCount) bytes", isBeyondLimit: true)
        }
    }

    private func writeFields(
        of record: AvroType, from input: inout PayloadReader, to json: inout JSONText, depth: Int
    ) throws(Refusal) {
        for field in record.fields {
            json.startField(field.name)
            do {
                try write(field.type, from: &input, to: &json, depth: depth)
            } catch {
                throw error.within(.field(field.name))
            }
        }
    }

    private func writeItems(
        of type: AvroType, from input: inout PayloadReader, to json: inout JSONText, depth: Int
    ) throws(Refusal) {
        var items = PayloadReader.Items()
        while try input.hasNext(&items) {
            do {
                if type.kind == .map { json.startField(try input.string()) }
                try write(type.parts[0], from: &input, to: &json, depth: depth)
            } catch {
                throw error.within(.item(items.index))
            }
        }
    }

    private func writeBranch(
        of union: AvroType, from input: inout PayloadReader, to json: inout JSONText, depth: Int
    ) throws(Refusal) {
        let branch = try input.branch(of: union)
        guard union.hasAlternatives, try needsLabel(types[branch], in: union, input) else {
            return try write(branch, from: &input, to: &json, depth: depth)
        }
        try json.object { json throws(Refusal) in
            json.startField(types[branch].label)
            try write(branch, from: &input, to: &json, depth: depth)
        }
    }

    /// Whether the next value could be mistaken for one of another branch.
    private func needsLabel(_ branch: AvroType, in union: AvroType, _ input: PayloadReader) throws(Refusal)
        -> Bool
    {
        let shape = JSONShape(of: branch)
        if shape == .null { return false }
        // An object could itself look like a value with a label.
        if shape == .object || union.parts.count > Self.comparedBranchCount { return true }
        if union.parts.count(where: { JSONShape(of: types[$0]) == shape }) > 1 { return true }
        // NaN is a string, and a time beyond the calendar is a number.
        var preview = input
        guard let value = try preview.scalar(of: branch) else { return false }
        return JSONShape(of: AvroValue(Self.shown(value, of: branch))) != shape
    }

    private static func shown(_ scalar: AvroValue, of type: AvroType) -> OrderedJSON {
        if let text = type.logicalType?.text(of: scalar) { return .text(text) }
        switch scalar {
        case .boolean(let value): return .bool(value)
        case .integer(let number): return .number(String(number))
        case .real(let number) where !number.isFinite: return JavaJSON.number(number)
        case .real(let number): return .number(type.kind == .float ? "\(Float(number))" : "\(number)")
        case .text(let text): return .text(text)
        case .bytes(let bytes): return .text(BytesText.hexadecimal(bytes))
        default: return .null
        }
    }
}
