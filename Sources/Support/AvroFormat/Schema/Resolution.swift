/// The specification's rules for pairing a reader's types with a writer's. The comparison of schemas and the
/// reading of payloads share them, so that what is called compatible can be read.
enum Resolution {
    /// Whether the types fit, apart from what is in them. Neither may be a union.
    static func matches(_ reader: AvroType, _ writer: AvroType) -> Bool {
        switch (writer.kind, reader.kind) {
        case (.int, .long), (.int, .float), (.int, .double), (.long, .float), (.long, .double),
            (.float, .double), (.string, .bytes), (.bytes, .string):
            return true
        default:
            guard reader.kind == writer.kind else { return false }
            guard let name = writer.name else { return true }
            return reader.name?.simple == name.simple || reader.aliases.contains(name)
        }
    }

    /// The branch of a reader's union for a writer's type: the same type, or else the first that matches.
    static func branch(
        of union: AvroType, in types: TypeTable, for writer: AvroType, steps: inout StepAllowance
    ) throws(Refusal) -> TypeIndex? {
        if let index = union.indexes[writer.label], types.kind(of: union.parts[index]) == writer.kind {
            return union.parts[index]
        }
        for branch in union.parts {
            try steps.spend(1 + types[branch].aliases.count)
            if matches(types[branch], writer) { return branch }
        }
        return nil
    }

    /// The index of the writer's field from which a reader's field gets its value.
    static func source(of field: AvroField, in writer: AvroType) -> Int? {
        writer.indexes[field.name] ?? field.aliases.lazy.compactMap { writer.indexes[$0] }.first
    }
}
