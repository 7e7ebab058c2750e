internal import Base
internal import ProtobufWire
internal import TextFormats

/// Encodes a value in Protobuf's JSON mapping. Fields may have the names of the .proto file or of JSON.
struct RecordEncoder {
    let pool: TypePool

    func encoded(_ value: OrderedJSON, message type: Int, depth: Int = 0) throws(RecordError) -> [UInt8] {
        try RecordError.checkDepth(depth)
        let fields = pool.messages[type].fields
        var writer = ProtobufWriter()
        switch (pool.messages[type].wellKnown, value) {
        case (.wrapper, _): try write(value, as: fields[0], depth: depth, to: &writer)
        case (.value, _): try write(value, as: fields[Self.kindIndex(of: value)], depth: depth, to: &writer)
        case (.any, .object(let members)): try write(any: members, depth: depth, to: &writer)
        case (_, .object(let members)): try write(members, of: pool.messages[type], depth: depth, to: &writer)
        case (.timestamp, _):
            guard let time = value.text.flatMap(SecondsAndNanos.init(timestamp:)) else {
                throw RecordError(expected: "a time such as \"2026-01-31T12:00:00Z\"", found: value)
            }
            time.write(to: &writer)
        case (.duration, _):
            guard let time = value.text.flatMap(SecondsAndNanos.init(duration:)) else {
                throw RecordError(expected: "a duration such as \"1.5s\"", found: value)
            }
            time.write(to: &writer)
        case (.fieldMask, _):
            guard let paths = value.text.flatMap(FieldMaskText.paths) else {
                throw RecordError(expected: "paths such as \"user.displayName,photo\"", found: value)
            }
            for path in paths { writer.write(1, text: path) }
        default: throw RecordError(expected: "an object", found: value)
        }
        return writer.bytes
    }

    /// Notes the key or index of a member, if its encoding fails.
    private func under(
        _ key: some CustomStringConvertible, _ content: @autoclosure () throws(RecordError) -> [UInt8]
    ) throws(RecordError) -> [UInt8] {
        do {
            return try content()
        } catch {
            throw error.under(key.description)
        }
    }

    /// The index of the field of `google.protobuf.Value` that holds a value.
    private static func kindIndex(of value: OrderedJSON) -> Int {
        switch value {
        case .null: 0
        case .number: 1
        case .text: 2
        case .bool: 3
        case .object: 4
        case .array: 5
        }
    }

    private func write(
        _ members: OrderedFields, of type: MessageType, depth: Int, to writer: inout ProtobufWriter
    ) throws(RecordError) {
        var values: [Int: (key: String, value: OrderedJSON)] = [:]
        var chosen: [Int: String] = [:]
        var requiredCount = 0
        for (name, value) in members {
            guard let index = type.indexes[name] else {
                throw RecordError("there is no field \(quotedText(name))").under(name)
            }
            let field = type.fields[index]
            if value.isNull, !holdsNull(field) { continue }
            guard values.updateValue((name, value), forKey: index) == nil else {
                throw RecordError("the field \(quotedText(field.name)) is given in both spellings").under(
                    name)
            }
            if let oneof = field.oneof, let other = chosen.updateValue(name, forKey: oneof) {
                throw RecordError("\(quotedText(other)) and \(quotedText(name)) are in the same oneof").under(
                    name)
            }
            if field.label == .required { requiredCount += 1 }
        }
        if requiredCount < type.requiredCount {
            for (index, field) in type.fields.enumerated()
            where field.label == .required && values[index] == nil {
                throw RecordError(missing: field).under(field.name)
            }
        }
        for (index, (key, value)) in values.sorted(by: { $0.key < $1.key }) {
            do {
                try write(value, as: type.fields[index], depth: depth, to: &writer)
            } catch {
                throw error.within(type.fields[index].name).under(key)
            }
        }
    }

    /// Whether null is a value of the field. For all other fields it means that they are absent.
    private func holdsNull(_ field: Field) -> Bool {
        switch field.type {
        case .enumeration(let index): !field.isRepeated && pool.enums[index].isNullValue
        case .message(let index): !field.isRepeated && pool.messages[index].wellKnown == .value
        case .scalar, .group: false
        }
    }

    private func write(_ value: OrderedJSON, as field: Field, depth: Int, to writer: inout ProtobufWriter)
        throws(RecordError)
    {
        let wireType = field.type.wireType
        if let entry = pool.mapEntry(field.type) {
            guard let members = value.fields else { throw RecordError(expected: "an object", found: value) }
            for member in members {
                let content = try under(member.key, try encoded(member, as: entry, depth: depth + 1))
                writer.write(field.number, bytes: content)
            }
        } else if field.isRepeated {
            guard let items = value.array else { throw RecordError(expected: "an array", found: value) }
            var packed: [UInt8] = []
            for (index, item) in items.enumerated() {
                let content = try under(index, try encoded(item, as: field.type, depth: depth))
                if field.isPacked {
                    packed += content
                } else {
                    writer.write(field.number, as: wireType, bytes: content)
                }
            }
            if !packed.isEmpty { writer.write(field.number, bytes: packed) }
        } else {
            let content = try encoded(value, as: field.type, depth: depth)
            let isZero = wireType == .delimited ? content.isEmpty : content.allSatisfy { $0 == 0 }
            if field.hasPresence || !isZero { writer.write(field.number, as: wireType, bytes: content) }
        }
    }

    private func encoded(
        _ member: (key: String, value: OrderedJSON), as entry: (key: Field, value: Field), depth: Int
    ) throws(RecordError) -> [UInt8] {
        try RecordError.checkDepth(depth)
        var key = OrderedJSON.text(member.key)
        if entry.key.type == .scalar(.bool), let flag = Bool(member.key) { key = .bool(flag) }
        var writer = ProtobufWriter()
        for (field, value) in [(entry.key, key), (entry.value, member.value)] {
            writer.write(
                field.number, as: field.type.wireType, bytes: try encoded(value, as: field.type, depth: depth)
            )
        }
        return writer.bytes
    }

    /// Encodes one value without its tag and length.
    private func encoded(_ value: OrderedJSON, as type: FieldType, depth: Int) throws(RecordError) -> [UInt8]
    {
        switch type {
        case .scalar(let scalar): return try ScalarJSON.encoded(value, as: scalar)
        case .message(let index), .group(let index):
            return try encoded(value, message: index, depth: depth + 1)
        case .enumeration(let index):
            let constants = pool.enums[index]
            let named: Int32? =
                value.isNull && constants.isNullValue ? 0 : value.text.flatMap { constants.numbers[$0] }
            guard
                let bits = named.map({ UInt64(truncatingIfNeeded: $0) })
                    ?? ScalarJSON.bits(value, as: .int32),
                pool.admits(bits, as: type)
            else {
                throw RecordError(expected: "a constant of \(quotedText(constants.fullName))", found: value)
            }
            var writer = ProtobufWriter()
            writer.write(varint: bits)
            return writer.bytes
        }
    }

    private func write(any members: OrderedFields, depth: Int, to writer: inout ProtobufWriter)
        throws(RecordError)
    {
        if members.isEmpty { return }
        guard let url = members["@type"]?.text else {
            throw RecordError("an Any needs a URL as its \"@type\"").under("@type")
        }
        let onlyValue = members.count == 2 ? members["value"] : nil
        let content: [UInt8]
        switch (pool.message(url: url), onlyValue) {
        case (let type?, _) where pool.messages[type].wellKnown == nil:
            var others = OrderedFields()
            for (name, value) in members where name != "@type" { others.add(value, named: name) }
            content = try encoded(.object(others), message: type, depth: depth + 1)
        case (let type?, let value?):
            content = try under("value", try encoded(value, message: type, depth: depth + 1))
        case (.some, nil): throw RecordError("an Any of \(quotedText(url)) needs \"value\" as its only field")
        case (nil, let value?): content = try under("value", try ScalarJSON.encoded(value, as: .bytes))
        case (nil, nil):
            throw RecordError("the type \(quotedText(url)) is neither defined nor imported").under("@type")
        }
        if !url.isEmpty { writer.write(1, text: url) }
        if !content.isEmpty { writer.write(2, bytes: content) }
    }
}
