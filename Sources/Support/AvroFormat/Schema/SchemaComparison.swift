internal import Base
internal import SchemaFormat

/// Finds what a reader's schema cannot read of a writer's. It works through a queue, because two recursive
/// schemas can lead much deeper than either is nested. Like Confluent's registry, it ignores logical types.
struct SchemaComparison {
    private struct Pair: Hashable {
        let reader: TypeIndex
        let writer: TypeIndex
    }

    private struct Visit {
        let pair: Pair
        /// The index of the visit that led here.
        let parent: Int?
        /// The name of a field, `[]` for items, or nothing for a branch.
        let step: String
    }

    private let readers: TypeTable
    private let writers: TypeTable
    private var visits: [Visit]
    private var current = 0
    private var comparedDefinitions: Set<Pair> = []
    private var steps = StepAllowance(SchemaLimits.comparisonStepCount)
    private var defaults: DefaultCheck
    private var found: [Incompatibility] = []

    init(reader: AvroSchema, writer: AvroSchema) {
        readers = reader.types
        writers = writer.types
        defaults = DefaultCheck(types: readers, checksSymbols: true)
        visits = [Visit(pair: Pair(reader: reader.root, writer: writer.root), parent: nil, step: "")]
    }

    mutating func incompatibilities() throws(Refusal) -> [Incompatibility] {
        while current < visits.count, found.count < SchemaLimits.incompatibilityCount {
            try compare(visits[current].pair)
            current += 1
        }
        return found
    }

    private mutating func enqueue(_ reader: TypeIndex, _ writer: TypeIndex, step: String = "") throws(Refusal)
    {
        try steps.spend()
        visits.append(Visit(pair: Pair(reader: reader, writer: writer), parent: current, step: step))
    }

    private mutating func compare(_ pair: Pair) throws(Refusal) {
        let (reader, writer) = (readers[pair.reader], writers[pair.writer])
        try steps.spend(reader.aliases.count)
        if writer.kind == .union {
            for branch in writer.parts { try enqueue(pair.reader, branch) }
        } else if reader.kind == .union {
            if let branch = try Resolution.branch(of: reader, in: readers, for: writer, steps: &steps) {
                return try enqueue(branch, pair.writer)
            }
            report(
                "MISSING_UNION_BRANCH", "The reader's union has no branch for the writer's \(writer.title).",
                remedy: "Keep the type in the reader's union, or leave it out of the writer's schema.")
        } else if !Resolution.matches(reader, writer) {
            reportMismatch(reader, writer)
        } else if reader.kind == .array || reader.kind == .map {
            try enqueue(reader.parts[0], writer.parts[0], step: "[]")
        } else if reader.definition != nil, comparedDefinitions.insert(pair).inserted {
            try compareFields(reader, writer)
            try compareSymbols(reader, writer)
            if reader.size != writer.size {
                report(
                    "FIXED_SIZE_MISMATCH",
                    "The reader expects \(reader.size) bytes, and the writer has \(writer.size).",
                    remedy: "Keep the size, and add a field with a default for the other size.")
            }
        }
    }

    private mutating func compareFields(_ reader: AvroType, _ writer: AvroType) throws(Refusal) {
        for field in reader.fields {
            try steps.spend(1 + field.aliases.count)
            if let source = Resolution.source(of: field, in: writer) {
                try enqueue(field.type, writer.parts[source], step: field.name)
            } else if try !defaults.fits(field.defaultValue, field.type) {
                let lack = field.defaultValue == nil ? "no default" : "a default that does not fit its type"
                report(
                    "READER_FIELD_MISSING_DEFAULT_VALUE",
                    "The reader's field \(quotedText(field.name)) has \(lack), and the writer lacks it.",
                    remedy: "Give the field a default in the reader's schema, or an alias if it was renamed, "
                        + "or keep it in the writer's schema.", field: field.name)
            }
        }
    }

    private mutating func compareSymbols(_ reader: AvroType, _ writer: AvroType) throws(Refusal) {
        if reader.definition?.defaultSymbol != nil { return }
        try steps.spend(writer.symbols.count)
        let missing = writer.symbols.filter { reader.indexes[$0] == nil }
        if missing.isEmpty { return }
        report(
            "MISSING_ENUM_SYMBOLS", "The reader's \(reader.title) lacks the writer's \(listText(missing)).",
            remedy: "Keep all of the writer's symbols in the reader's enum, or give that enum a default.")
    }

    private mutating func reportMismatch(_ reader: AvroType, _ writer: AvroType) {
        let problem = "The reader's \(reader.title) cannot read the writer's \(writer.title)."
        if reader.kind == writer.kind {
            report(
                "NAME_MISMATCH", problem,
                remedy: "Keep the name, or add \(quotedText(writer.label)) to the reader's aliases.")
        } else {
            report(
                "TYPE_MISMATCH", problem,
                remedy:
                    "Keep the type and add a new field with a default, or give the reader a union of both.")
        }
    }

    private mutating func report(_ rule: String, _ problem: String, remedy: String, field: String = "") {
        guard found.count < SchemaLimits.incompatibilityCount else { return }
        let chain: [Visit] = sequence(first: current) { [visits] in visits[$0].parent }.map { visits[$0] }
        // Below a union at the root, the path begins with the name of the branch.
        let root = readers[
            chain.reversed().prefix { $0.step.isEmpty }.last?.pair.reader ?? visits[0].pair.reader]
        let names: [String] = (chain.reversed().map(\.step) + [field]).filter { !$0.isEmpty }
        let path = pathText([root.name?.simple ?? root.label] + names.map { $0 == "[]" ? $0 : ".\($0)" })
        found.append(Incompatibility(path: path, rule: rule, problem: problem, remedy: remedy))
    }
}
