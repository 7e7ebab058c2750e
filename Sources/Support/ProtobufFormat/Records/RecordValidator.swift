internal import ProtobufWire

/// Checks a payload in one pass. It accepts what Protobuf's libraries parse: unknown fields are allowed, and
/// a known number with another wire type counts as an unknown field.
struct RecordValidator {
    let pool: TypePool

    func validate(_ type: Int, at range: Range<Int>, in bytes: Span<UInt8>, depth: Int = 0)
        throws(RecordError)
    {
        var cursor = WireCursor(range)
        try validate(type, group: nil, &cursor, in: bytes, depth: depth)
    }

    private func validate(
        _ message: Int, group: Int?, _ cursor: inout WireCursor, in bytes: Span<UInt8>, depth: Int
    ) throws(RecordError) {
        try RecordError.checkDepth(depth)
        let fields = pool.messages[message].fields
        var required = SmallIndexSet()
        while let tag = try cursor.tag(in: bytes, group: group) {
            guard let index = fields.index(ofNumber: tag.number) else {
                _ = try cursor.value(tag, in: bytes, depth: depth)
                continue
            }
            let type = fields[index].type
            var value = WireValue()
            do throws(RecordError) {
                if tag.type == .startGroup, case .group(let inner) = type {
                    try validate(inner, group: tag.number, &cursor, in: bytes, depth: depth + 1)
                } else {
                    value = try cursor.value(tag, in: bytes, depth: depth)
                }
                if tag.type == .delimited {
                    if case .message(let inner) = type {
                        try validate(inner, at: value.range, in: bytes, depth: depth + 1)
                    } else if fields[index].needsUTF8 {
                        try validate(text: bytes.extracting(value.range))
                    } else if fields[index].isRepeated, type.isPackable {
                        try validate(packed: type.wireType, at: value.range, in: bytes)
                    }
                }
            } catch {
                throw error.within(fields[index].name)
            }
            if let place = fields[index].requiredIndex, tag.type == type.wireType,
                pool.admits(value.bits, as: type)
            {
                required.insert(place)
            }
        }
        guard required.count < pool.messages[message].requiredCount else { return }
        for field in fields {
            if let place = field.requiredIndex, !required.contains(place) {
                throw RecordError(missing: field)
            }
        }
    }

    private func validate(text: Span<UInt8>) throws(RecordError) {
        do {
            _ = try UTF8Span(validating: text)
        } catch {
            throw RecordError("the string is not UTF-8")
        }
    }

    private func validate(packed type: WireType, at range: Range<Int>, in bytes: Span<UInt8>)
        throws(RecordError)
    {
        if type == .varint {
            var cursor = WireCursor(range)
            while !cursor.isAtEnd { _ = try cursor.varint(in: bytes) }
        } else if !range.count.isMultiple(of: type == .fixed32 ? 4 : 8) {
            throw RecordError("the data ends within a number")
        }
    }
}

/// A set that allocates nothing for indexes below 64.
private struct SmallIndexSet {
    private var low: UInt64 = 0
    private var high: Set<Int> = []

    var count: Int { low.nonzeroBitCount + high.count }

    func contains(_ index: Int) -> Bool { index < 64 ? low >> index & 1 == 1 : high.contains(index) }

    mutating func insert(_ index: Int) {
        if index < 64 { low |= 1 << index } else { high.insert(index) }
    }
}
