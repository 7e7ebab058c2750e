internal import Base
internal import ProtobufWire
internal import SchemaFormat
internal import TextFormats

/// Writes a payload in Protobuf's JSON mapping, with the field names of the .proto file.
struct RecordDecoder {
    /// The values of a message by the indexes of their fields.
    private typealias Contents = [Int: [WireValue]]

    let pool: TypePool
    let bytes: [UInt8]
    /// The size of the JSON before this record.
    var startByteCount = 0

    func decode(_ type: Int, from start: Int, into json: inout JSONText) throws(RecordError) {
        let range = start..<bytes.count
        try RecordValidator(pool: pool).validate(type, at: range, in: bytes.span)
        try write(.message(type), [WireValue(range: range)], depth: -1, to: &json)
    }

    // MARK: Collecting values

    /// - Parameter parts: the occurrences of one message, which are merged.
    private func contents(of type: Int, _ parts: [WireValue]) throws(RecordError) -> Contents {
        let fields = pool.messages[type].fields
        var contents: Contents = [:]
        var chosen: [Int: Int] = [:]
        for part in parts {
            var cursor = WireCursor(part.range)
            while let tag = try cursor.tag(in: bytes.span) {
                let value = try cursor.value(tag, in: bytes.span, depth: 0)
                guard let index = fields.index(ofNumber: tag.number) else { continue }
                let field = fields[index]
                if tag.type == field.type.wireType {
                    if !pool.messages[type].isMapEntry, try !isKnown(value, of: field.type) { continue }
                    if let oneof = field.oneof, let other = chosen.updateValue(index, forKey: oneof),
                        other != index
                    {
                        contents[other] = nil
                    }
                    contents[index, default: []].append(value)
                } else if tag.type == .delimited, field.isRepeated, field.type.isPackable {
                    var packed = WireCursor(value.range)
                    while !packed.isAtEnd {
                        let item = try packed.value(
                            (tag.number, field.type.wireType), in: bytes.span, depth: 0)
                        if pool.admits(item.bits, as: field.type) {
                            contents[index, default: []].append(item)
                        }
                    }
                }
            }
        }
        return contents
    }

    /// A number that a closed enum lacks is an unknown field. In a map this applies to its whole entry.
    private func isKnown(_ value: WireValue, of type: FieldType) throws(RecordError) -> Bool {
        guard let entry = type.message, let valueType = pool.mapEntry(type)?.value.type,
            case .enumeration = valueType
        else { return pool.admits(value.bits, as: type) }
        return pool.admits(try contents(of: entry, [value])[1]?.last?.bits ?? 0, as: valueType)
    }

    /// The entries of a map. Of those with the same key, the last one counts.
    private func entries(of type: Int, _ values: [WireValue]) throws(RecordError) -> [(
        key: String, value: [WireValue]
    )] {
        let fields = pool.messages[type].fields
        guard case .scalar(let keyType) = fields[0].type else { invariantFailed("a map's key is no scalar") }
        var entries: [(key: String, value: [WireValue])] = []
        for entry in values {
            let contents = try contents(of: type, [entry])
            let (key, value) = (contents[0]?.last ?? WireValue(), contents[1] ?? [])
            entries.append((ScalarJSON.text(of: key, as: keyType, in: bytes), value))
        }
        return entries.grouped(by: \.key).compactMap(\.last)
    }

    private func text(_ value: WireValue?) -> String {
        ScalarJSON.text(of: value ?? WireValue(), as: .string, in: bytes)
    }

    private func isZero(_ value: WireValue, of type: FieldType) -> Bool {
        if case .scalar(let scalar) = type, !scalar.has32Bits {
            return value.bits == 0 && value.range.isEmpty
        }
        return UInt32(truncatingIfNeeded: value.bits) == 0
    }

    // MARK: Writing

    /// Writes one value from its occurrences, or the zero of its type if there are none.
    /// - Parameter depth: that of the message around the value.
    private func write(_ type: FieldType, _ values: [WireValue], depth: Int, to json: inout JSONText)
        throws(RecordError)
    {
        let last = values.last ?? WireValue()
        switch type {
        case .scalar(let scalar): ScalarJSON.write(last, as: scalar, in: bytes, to: &json)
        case .enumeration(let index) where pool.enums[index].isNullValue: json.value(rawJSON: "null")
        case .enumeration(let index):
            let number = Int32(truncatingIfNeeded: last.bits)
            if let name = pool.enums[index].names[number] { json.value(name) } else { json.value(number) }
        case .message(let index), .group(let index):
            try write(message: index, contents(of: index, values), depth: depth + 1, to: &json)
        }
        guard json.bytes.count - startByteCount > SchemaLimits.decodedByteCount else { return }
        throw RecordError(
            "the JSON has more than \(SchemaLimits.decodedByteCount) bytes", isBeyondLimit: true)
    }

    private func write(field: Field, _ values: [WireValue], depth: Int, to json: inout JSONText)
        throws(RecordError)
    {
        if let entry = field.type.message, let valueType = pool.mapEntry(field.type)?.value.type {
            try json.object { json throws(RecordError) in
                for (key, value) in try entries(of: entry, values) {
                    json.startField(key)
                    try write(valueType, value, depth: depth + 1, to: &json)
                }
            }
        } else if field.isRepeated {
            try json.array { json throws(RecordError) in
                for value in values { try write(field.type, [value], depth: depth, to: &json) }
            }
        } else {
            try write(field.type, values, depth: depth, to: &json)
        }
    }

    private func write(fieldsOf type: Int, _ contents: Contents, depth: Int, to json: inout JSONText)
        throws(RecordError)
    {
        for (index, values) in contents.sorted(by: { $0.key < $1.key }) {
            let field = pool.messages[type].fields[index]
            if !field.hasPresence, let last = values.last, isZero(last, of: field.type) { continue }
            json.startField(field.name)
            do {
                try write(field: field, values, depth: depth, to: &json)
            } catch {
                throw error.within(field.name)
            }
        }
    }

    /// A time or field mask that has no text form is written like any message, so that it can still be read.
    private func write(message type: Int, _ contents: Contents, depth: Int, to json: inout JSONText)
        throws(RecordError)
    {
        let fields = pool.messages[type].fields
        switch pool.messages[type].wellKnown {
        case .wrapper: return try write(field: fields[0], contents[0] ?? [], depth: depth, to: &json)
        case .value:
            guard let index = contents.keys.max() else { return json.value(rawJSON: "null") }
            return try write(field: fields[index], contents[index] ?? [], depth: depth, to: &json)
        case .any:
            return try json.object { json throws(RecordError) in
                try write(any: contents, depth: depth, to: &json)
            }
        case .timestamp: if let text = time(contents).timestampText { return json.value(text) }
        case .duration: if let text = time(contents).durationText { return json.value(text) }
        case .fieldMask:
            if let text = FieldMaskText.text(of: (contents[0] ?? []).map(text)) { return json.value(text) }
        case nil: break
        }
        try json.object { json throws(RecordError) in
            try write(fieldsOf: type, contents, depth: depth, to: &json)
        }
    }

    private func time(_ contents: Contents) -> SecondsAndNanos {
        SecondsAndNanos(
            seconds: Int(truncatingIfNeeded: contents[0]?.last?.bits ?? 0),
            nanos: Int(Int32(truncatingIfNeeded: contents[1]?.last?.bits ?? 0)))
    }

    /// The content stays Base64 if neither the schema nor its imports declare its type.
    private func write(any: Contents, depth: Int, to json: inout JSONText) throws(RecordError) {
        let (url, value) = (text(any[0]?.last), any[1]?.last ?? WireValue())
        if url.isEmpty, value.range.isEmpty { return }
        json.field("@type", url)
        guard let type = pool.message(url: url) else {
            return json.field("value", ScalarJSON.text(of: value, as: .bytes, in: bytes))
        }
        try RecordValidator(pool: pool).validate(type, at: value.range, in: bytes.span, depth: depth + 1)
        if pool.messages[type].wellKnown == nil {
            try write(fieldsOf: type, contents(of: type, [value]), depth: depth + 1, to: &json)
        } else {
            json.startField("value")
            try write(.message(type), [value], depth: depth, to: &json)
        }
    }
}
