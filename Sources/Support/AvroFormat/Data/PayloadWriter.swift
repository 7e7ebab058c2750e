internal import Base
internal import SchemaFormat

/// Writes values in Avro's binary encoding, which PayloadReader.swift describes.
struct PayloadWriter {
    private let types: TypeTable
    private(set) var bytes: [UInt8] = []
    private var steps: StepAllowance
    private var isInDefault = false

    /// Reading this many bytes of a string counts as one step.
    private static let bytesPerStep = 16

    init(types: TypeTable, inputByteCount: Int) {
        self.types = types
        steps = StepAllowance(SchemaLimits.stepCount(forByteCount: inputByteCount))
    }

    mutating func write(_ value: AvroValue, as index: TypeIndex, depth: Int) throws(Refusal) {
        if depth > SchemaLimits.depth { throw .tooDeep }
        try steps.spend()
        let type = types[index]
        switch (type.kind, value.plain) {
        case (.union, _): try writeBranch(value, of: type, depth: depth)
        case (.record, .object(let entries)):
            try writeFields(entries, of: type, depth: depth + 1)
        case (.array, .array(let items)): try writeItems(items, as: type.parts[0], depth: depth + 1)
        case (.array, .bytes(let numbers)):
            try steps.spend(numbers.count)
            try writeItems(numbers.map { .integer(Int64($0)) }, as: type.parts[0], depth: depth + 1)
        case (.map, .object(let entries)): try writeEntries(entries, as: type.parts[0], depth: depth + 1)
        case (_, .array), (_, .object): throw Self.mismatch(value, type)
        case (_, let scalar):
            try steps.spend(scalar.weight / Self.bytesPerStep)
            guard append(scalar, as: type) else { throw Self.mismatch(value, type) }
        }
        if bytes.count > SchemaLimits.decodedByteCount {
            throw Refusal(
                "the payload exceeds the limit of \(SchemaLimits.decodedByteCount) bytes", isBeyondLimit: true
            )
        }
    }

    /// Writes the value of a field that is not given.
    mutating func writeDefault(of field: AvroField, depth: Int) throws(Refusal) {
        guard let value = field.defaultValue.map(AvroValue.init) else {
            throw Refusal("the field is missing and has no default")
        }
        try steps.spend(value.weight / Self.bytesPerStep)
        if isInDefault { return try write(value, as: field.type, depth: depth) }
        isInDefault = true
        defer { isInDefault = false }
        do {
            try write(value, as: field.type, depth: depth)
        } catch {
            if error.isBeyondLimit { throw error }
            throw Refusal("the field is missing, and its default is invalid: \(error.text(root: nil))")
        }
    }

    private static func mismatch(_ value: AvroValue, _ type: AvroType) -> Refusal {
        Refusal("expected \(ScalarConversion.expectation(of: type)), found \(value.title)")
    }

    // MARK: Types with parts

    private mutating func writeFields(
        _ entries: [AvroValue.Entry], of record: AvroType, depth: Int
    ) throws(Refusal) {
        try steps.spend(record.parts.count / Self.bytesPerStep)
        var values = [AvroValue?](repeating: nil, count: record.parts.count)
        for (key, value) in entries {
            try steps.spend(1 + key.utf8.count / Self.bytesPerStep)
            if let index = record.indexes[key] {
                values[index] = value
            } else if !isInDefault {
                throw Refusal(
                    "the \(record.title) has no field \(quotedText(key))"
                        + spellingHint(for: key, among: record.fields.map(\.name))
                ).under(key)
            }
        }
        for (field, value) in zip(record.fields, values) {
            do {
                if let value {
                    try write(value, as: field.type, depth: depth)
                } else {
                    try writeDefault(of: field, depth: depth)
                }
            } catch {
                throw error.within(.field(field.name))
            }
        }
    }

    private mutating func writeItems(_ items: [AvroValue], as type: TypeIndex, depth: Int) throws(Refusal) {
        if !items.isEmpty { append(number: items.count) }
        for (index, item) in items.enumerated() {
            do {
                try write(item, as: type, depth: depth)
            } catch {
                throw error.within(.item(index))
            }
        }
        bytes.append(0)
    }

    private mutating func writeEntries(
        _ entries: [AvroValue.Entry], as type: TypeIndex, depth: Int
    ) throws(Refusal) {
        if !entries.isEmpty { append(number: entries.count) }
        for (key, value) in entries {
            try steps.spend(key.utf8.count / Self.bytesPerStep)
            append(string: key)
            do {
                try write(value, as: type, depth: depth)
            } catch {
                throw error.within(.key(key))
            }
        }
        bytes.append(0)
    }

    /// Writes the first branch that accepts the value. It begins with the form that `PayloadPrinter` writes,
    /// so that a map such as `{"map": {}}` is read back as it was meant.
    private mutating func writeBranch(_ value: AvroValue, of union: AvroType, depth: Int) throws(Refusal) {
        if case .null = value.plain, let branch = union.indexes["null"] { return append(number: branch) }
        let search = BranchSearch(union: union, types: types)
        var closest: Refusal?
        /// Keeps the refusal that came from deepest within the value.
        func attempt(_ candidate: BranchSearch.Candidate?, isLabelled: Bool = false) throws(Refusal) -> Bool {
            guard let candidate else { return false }
            let start = bytes.count
            append(number: candidate.branch)
            do {
                try write(candidate.value, as: union.parts[candidate.branch], depth: depth)
                return true
            } catch {
                let error = candidate.labels.reversed().reduce(error) { $0.under($1) }
                if error.isBeyondLimit { throw error }
                bytes.removeLast(bytes.count - start)
                let isCloser = error.steps.count + (isLabelled ? 1 : 0) > closest?.steps.count ?? -1
                if candidate.isLikely, isCloser { closest = error }
                return false
            }
        }
        if isInDefault {
            // Since Avro 1.12 a default belongs to the first branch that it fits.
            for branch in union.parts.indices where try attempt(.init(branch: branch, value: value)) {
                return
            }
        } else {
            let labelled = search.labelled(value)
            if union.hasAlternatives, try attempt(labelled) { return }
            try steps.spend(union.parts.count / 4)
            for candidate in search.unlabelled(value) where try attempt(candidate) { return }
            if labelled == nil || !union.hasAlternatives,
                try attempt(labelled ?? search.looselyLabelled(value), isLabelled: true)
            {
                return
            }
        }
        let types = types
        throw closest
            ?? Refusal(
                "expected one of \(listText(union.parts.map { types[$0].label })), found \(value.title)")
    }

    // MARK: Types without parts

    /// Returns false if the value does not fit.
    private mutating func append(_ scalar: AvroValue, as type: AvroType) -> Bool {
        switch (type.kind, scalar) {
        case (.null, .null): break
        case (.boolean, .boolean(let value)): bytes.append(value ? 1 : 0)
        case (.string, .text(let text)): append(string: text)
        case (.enum, .text(let symbol)):
            guard let index = type.indexes[symbol] else { return false }
            append(number: index)
        case (.int, _), (.long, _):
            guard let number = ScalarConversion.integer(scalar, for: type) else { return false }
            append(number: Int(number))
        case (.float, _):
            guard let number: Float = ScalarConversion.real(scalar) else { return false }
            append(littleEndian: number.bitPattern)
        case (.double, _):
            guard let number: Double = ScalarConversion.real(scalar) else { return false }
            append(littleEndian: number.bitPattern)
        case (.bytes, _), (.fixed, _):
            guard let content = ScalarConversion.bytes(scalar, for: type, isDefault: isInDefault),
                type.kind == .bytes || content.count == type.size
            else { return false }
            if type.kind == .bytes { append(number: content.count) }
            bytes += content
        default: return false
        }
        return true
    }

    private mutating func append(number: Int) {
        var bits = UInt(bitPattern: (number << 1) ^ (number >> 63))
        while bits >= 0x80 {
            bytes.append(UInt8(truncatingIfNeeded: bits) | 0x80)
            bits >>= 7
        }
        bytes.append(UInt8(bits))
    }

    private mutating func append(string: String) {
        append(number: string.utf8.count)
        bytes += string.utf8
    }

    private mutating func append(littleEndian bits: some FixedWidthInteger) {
        for shift in stride(from: 0, to: bits.bitWidth, by: 8) {
            bytes.append(UInt8(truncatingIfNeeded: bits >> shift))
        }
    }
}
