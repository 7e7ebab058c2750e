// Avro's binary encoding. Numbers marked * are zigzag varints.
//
// | type | bytes |
// | --- | --- |
// | null | none |
// | boolean | 0 or 1 |
// | int, long | value* |
// | float, double | 4 or 8, little endian |
// | bytes, string | length*, bytes |
// | fixed | as many as the schema says |
// | enum | index* of the symbol |
// | union | index* of the branch, value |
// | record | the fields in their order |
// | array, map | blocks, then 0. A block is count* and items, or -count*, size* and items. |
//
// An item of a map is a string and a value.

internal import SchemaFormat

/// Reads and checks the parts of a payload.
struct PayloadReader: ~Escapable {
    /// The progress through an array or a map.
    struct Items {
        /// The index of the current item.
        fileprivate(set) var index = -1
        fileprivate var leftInBlock: UInt64 = 0
        fileprivate var blockEnd: Int?
    }

    private let input: Span<UInt8>
    var position = 0
    var steps: StepAllowance

    @_lifetime(copy payload)
    init(_ payload: RawSpan, stepLimit: Int = .max) {
        input = Span<UInt8>(_bytes: payload)
        steps = StepAllowance(min(stepLimit, SchemaLimits.stepCount(forByteCount: payload.byteCount)))
    }

    func checkEnd() throws(Refusal) {
        let (used, count) = (position, input.count)
        if used < count { throw Refusal("the value ends after \(used) of the payload's \(count) bytes") }
    }

    /// Accounts for a value that lies within `depth` records, arrays and maps.
    mutating func beginValue(depth: Int) throws(Refusal) {
        if depth > SchemaLimits.depth { throw .tooDeep }
        try steps.spend()
    }

    /// Checks a value and passes over it, without allocating.
    mutating func skip(_ index: TypeIndex, of types: TypeTable, depth: Int) throws(Refusal) {
        try beginValue(depth: depth)
        switch types.kind(of: index) {
        case .null: break
        case .boolean: _ = try boolean()
        case .int: _ = try int()
        case .long: _ = try long()
        case .float: _ = try advance(4)
        case .double: _ = try advance(8)
        case .bytes: _ = try advance(length())
        case .string: try skipString()
        case .fixed: _ = try advance(types[index].size)
        case .enum: _ = try symbolIndex(of: types[index])
        case .union: try skip(branch(of: types[index]), of: types, depth: depth)
        case .record:
            let parts = types[index].parts
            var field = 0
            do {
                while field < parts.count {
                    try skip(parts[field], of: types, depth: depth + 1)
                    field += 1
                }
            } catch {
                throw error.within(.field(types[index].fields[field].name))
            }
        case .array, .map:
            let part = types[index].parts[0]
            var items = Items()
            while try hasNext(&items) {
                do {
                    if types.kind(of: index) == .map { try skipString() }
                    try skip(part, of: types, depth: depth + 1)
                } catch {
                    throw error.within(.item(items.index))
                }
            }
        }
    }

    /// Reads a value of a type without parts. For other types it reads nothing and returns nil.
    mutating func scalar(of type: AvroType) throws(Refusal) -> AvroValue? {
        switch type.kind {
        case .null: .null
        case .boolean: .boolean(try boolean())
        case .int: .integer(try int())
        case .long: .integer(try long())
        case .float: .real(Double(Float(bitPattern: UInt32(try littleEndian(byteCount: 4)))))
        case .double: .real(Double(bitPattern: try littleEndian(byteCount: 8)))
        case .bytes: .bytes(try bytes(length()))
        case .string: .text(try string())
        case .fixed: .bytes(try bytes(type.size))
        case .enum: .text(type.symbols[try symbolIndex(of: type)])
        case .record, .array, .map, .union: nil
        }
    }

    mutating func branch(of union: AvroType) throws(Refusal) -> TypeIndex {
        let index = Int(try long())
        guard index >= 0, index < union.parts.count else { throw Refusal("the union has no branch \(index)") }
        return union.parts[index]
    }

    mutating func hasNext(_ items: inout Items) throws(Refusal) -> Bool {
        if items.leftInBlock == 0 {
            // Readers that skip a block by its size would otherwise see other data.
            if let end = items.blockEnd, end != position { throw Refusal("a block states a wrong size") }
            let count = try long()
            if count == 0 { return false }
            let size: Int? = count < 0 ? Int(try long()) : nil
            items.leftInBlock = count.magnitude
            items.blockEnd = size.map { [position] in position &+ $0 }
        }
        items.leftInBlock -= 1
        items.index += 1
        return true
    }

    mutating func string() throws(Refusal) -> String {
        let range = try advance(length())
        guard let text = try? UTF8Span(validating: input.extracting(range)) else { throw Self.notUTF8 }
        return String(copying: text)
    }

    private mutating func skipString() throws(Refusal) {
        let range = try advance(length())
        do {
            _ = try UTF8Span(validating: input.extracting(range))
        } catch {
            throw Self.notUTF8
        }
    }

    static var notUTF8: Refusal { Refusal("the string is not UTF-8") }

    private mutating func symbolIndex(of type: AvroType) throws(Refusal) -> Int {
        let index = Int(try long())
        guard index >= 0, index < type.indexes.count else { throw Refusal("the enum has no symbol \(index)") }
        return index
    }

    private mutating func boolean() throws(Refusal) -> Bool {
        let byte = try byte()
        guard byte <= 1 else { throw Refusal("a boolean must be 0 or 1, not \(byte)") }
        return byte == 1
    }

    private mutating func int() throws(Refusal) -> Int64 {
        let start = position
        let number = try long()
        guard position - start <= 5, Int32(exactly: number) != nil else {
            throw Refusal("an int has more than 32 bits")
        }
        return number
    }

    private mutating func long() throws(Refusal) -> Int64 {
        var bits: UInt64 = 0
        var shift: UInt64 = 0
        while true {
            let byte = try byte()
            if shift == 63, byte > 1 { throw Refusal("a number has more than 64 bits") }
            bits |= UInt64(byte & 0x7F) &<< shift
            if byte < 0x80 { return Int64(bits >> 1) ^ -Int64(bits & 1) }
            shift += 7
        }
    }

    private mutating func length() throws(Refusal) -> Int {
        let length = Int(try long())
        let left = input.count - position
        guard length >= 0, length <= left else {
            throw Refusal("a length is \(length), and \(left) bytes are left")
        }
        return length
    }

    private mutating func littleEndian(byteCount: Int) throws(Refusal) -> UInt64 {
        var bits: UInt64 = 0
        for position in try advance(byteCount).reversed() { bits = bits << 8 | UInt64(input[position]) }
        return bits
    }

    private mutating func bytes(_ count: Int) throws(Refusal) -> [UInt8] {
        let range = try advance(count)
        return range.map { input[$0] }
    }

    private mutating func byte() throws(Refusal) -> UInt8 {
        let range = try advance(1)
        return input[range.lowerBound]
    }

    private mutating func advance(_ count: Int) throws(Refusal) -> Range<Int> {
        guard count <= input.count - position else { throw Refusal("the payload ends too early") }
        position += count
        return position - count..<position
    }
}
