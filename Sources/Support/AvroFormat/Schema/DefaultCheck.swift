internal import Base
internal import SchemaFormat
internal import TextFormats

/// Decides whether defaults fit their types, by the rules of Java's Avro 1.12. These differ from those of
/// `PayloadWriter`, which reads a date as text, for example, but no fixed value of another length.
struct DefaultCheck {
    let types: TypeTable
    /// Java's parser takes any string for an enum, but its readers fail on one that is no symbol.
    let checksSymbols: Bool
    var steps = StepAllowance(SchemaLimits.comparisonStepCount)

    /// Leaves out the references, which are stored already.
    mutating func checkOwnFields() throws(Refusal) {
        for record in types.current.types.elements {
            for field in record.fields {
                guard let value = field.defaultValue, try !fits(value, field.type) else { continue }
                let title = types[field.type].title
                let hint = value.isNull ? "; add \"null\" to the type, as a branch of a union" : ""
                throw Refusal(
                    "the default is \(AvroValue(value).title), which does not fit the type \(title)\(hint)"
                )
                .within(.field(field.name)).within(.field(record.name?.simple ?? ""))
            }
        }
    }

    mutating func fits(_ value: OrderedJSON?, _ index: TypeIndex, depth: Int = 0) throws(Refusal) -> Bool {
        // The default of a recursive record can contain itself.
        guard let value, depth <= SchemaLimits.depth else { return false }
        try steps.spend()
        let type = types[index]
        switch (type.kind, value) {
        case (.union, _):
            for branch in type.parts where try fits(value, branch, depth: depth) { return true }
            return false
        case (.null, .null), (.boolean, .bool), (.float, .number), (.double, .number): break
        case (.string, .text), (.bytes, .text), (.fixed, .text): break
        case (.int, .number(let digits)): return Int32(digits) != nil
        case (.long, .number(let digits)): return Int64(digits) != nil
        case (.float, .text(let text)), (.double, .text(let text)):
            return ScalarConversion.real(.text(text)) as Double? != nil
        case (.enum, .text(let symbol)):
            try steps.spend(symbol.utf8.count / 64)
            return !checksSymbols || type.indexes[symbol] != nil
        case (.array, .array(let items)):
            for item in items where try !fits(item, type.parts[0], depth: depth + 1) { return false }
        case (.map, .object(let entries)):
            for (_, item) in entries where try !fits(item, type.parts[0], depth: depth + 1) { return false }
        case (.record, .object(let given)):
            for field in type.fields {
                guard try fits(given[field.name] ?? field.defaultValue, field.type, depth: depth + 1) else {
                    return false
                }
            }
        default: return false
        }
        return true
    }
}
