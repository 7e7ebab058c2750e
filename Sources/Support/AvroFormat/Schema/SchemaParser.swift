internal import Base
internal import SchemaFormat
internal import TextFormats

/// Reads the texts of schemas. Each text can use the named types of the earlier ones.
struct SchemaParser {
    /// A parsed reference. It fits each schema whose earlier references agree with its `lookUps`.
    private struct Import {
        let segment: TypeTable.Segment
        let root: TypeIndex
        let named: [AvroName: TypeIndex]
        let lookUps: [AvroName: TypeIndex?]
    }

    private(set) var types = TypeTable()
    private(set) var footprint = Footprint()
    /// The named types of the current text, and those of the earlier ones.
    private var named: [AvroName: TypeIndex] = [:]
    private var imported: [AvroName: TypeIndex] = [:]
    /// What the current text has found, or missed, in `imported`.
    private var lookUps: [AvroName: TypeIndex?] = [:]
    /// Types that are used before their definition, each with the error in case that none follows.
    private var undefined: [TypeIndex: Refusal] = [:]
    /// The fields around the current type, the outermost first.
    private var path: [String] = []
    /// The first name of the last text that Avro does not allow.
    private(set) var misspelling: SchemaError?

    /// The meanings of one text that are kept. It has several if schemas give it different references.
    private static let variantCount = 8
    /// Java drops these attributes from types that have no use for them.
    private static let typeKeys: [String] = [
        "type", "name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values",
    ]
    private static let fieldKeys: [String] = ["name", "type", "doc", "default", "order", "aliases"]
    /// A record takes three levels of JSON, and a default can be as deep as a record's data.
    private static let jsonDepth = 4 * SchemaLimits.depth

    /// Adds the types of a reference, and returns the outermost one.
    mutating func add(_ reference: ReferencedSchema) throws(Refusal) -> TypeIndex {
        let parsed = try load(reference)
        imported.merge(parsed.named) { first, _ in first }
        footprint.imports[parsed.segment.types.id] = reference.text.utf8.count
        return parsed.root
    }

    private mutating func load(_ reference: ReferencedSchema) throws(Refusal) -> Import {
        var variant = 0
        var key: SharedImports.Key { SharedImports.Key(.avro, reference, context: [variant]) }
        while let known: Import = SharedImports.find(key) {
            if known.lookUps.allSatisfy({ imported[$0.key] == $0.value }) {
                types.add(known.segment)
                return known
            }
            if variant == Self.variantCount - 1 { break }
            variant += 1
        }
        let root = try parse(reference.text)
        let parsed = Import(segment: types.current, root: root, named: named, lookUps: lookUps)
        SharedImports.keep(parsed, for: key)
        return parsed
    }

    mutating func parse(_ text: String) throws(Refusal) -> TypeIndex {
        let json = try Self.json(text)
        (misspelling, named, lookUps) = (nil, [:], [:])
        footprint.ownByteCount = text.utf8.count
        types.beginSegment()
        let root: TypeIndex
        do {
            root = try type(json, in: "", depth: 0)
        } catch {
            throw located(error)
        }
        if let first = undefined.min(by: { $0.key < $1.key }) { throw first.value }
        return root
    }

    /// Tolerates names such as `user-id`, but none that JSON or a message would have to escape.
    private mutating func noteSpelling(_ name: String) throws(Refusal) {
        try AvroName.checkLength(name)
        guard let refusal = AvroName.misspelling(of: name) else { return }
        if name.isEmpty || name != escapingControls(name)
            || name.utf8.contains(where: { $0 < 0x20 || #""\"#.utf8.contains($0) })
        {
            throw refusal
        }
        if misspelling == nil { misspelling = located(refusal).schemaError() }
    }

    private static func json(_ text: String) throws(Refusal) -> OrderedJSON {
        if text.utf8.count > SchemaLimits.textByteCount {
            throw Refusal(
                "the schema exceeds the limit of \(SchemaLimits.textByteCount) bytes", isBeyondLimit: true)
        }
        let bytes = Array(text.utf8.dropFirst(text.unicodeScalars.first == "\u{FEFF}" ? 3 : 0))
        do {
            return try OrderedJSON.parse(bytes, maximumDepth: jsonDepth, allowsComments: true)
        } catch {
            throw error.exceededDepth == nil ? Refusal("the schema is not JSON: \(error)") : .tooDeep
        }
    }

    private func located(_ refusal: Refusal) -> Refusal {
        let path = path
        if path.isEmpty { return refusal }
        return Refusal(
            "\(pathText(path.map { ".\($0)" })): \(refusal.text(root: nil))",
            isBeyondLimit: refusal.isBeyondLimit)
    }

    private mutating func find(_ name: AvroName) -> TypeIndex? {
        if let own = named[name] { return own }
        let index = imported[name]
        lookUps[name] = .some(index)
        return index
    }

    // MARK: Types

    private mutating func type(
        _ json: OrderedJSON, in namespace: String, depth: Int
    ) throws(Refusal) -> TypeIndex {
        if depth > SchemaLimits.depth { throw .tooDeep }
        switch json {
        case .text(let name): return try type(named: name, in: namespace)
        case .object(let fields): return try type(declaredBy: fields, in: namespace, depth: depth)
        case .array(let list):
            var branches: [TypeIndex] = []
            for item in list {
                if item.array != nil { throw Refusal("a union cannot have a union as a branch") }
                branches.append(try type(item, in: namespace, depth: depth + 1))
            }
            let indexes = try Self.indexes(of: branches.map { types[$0].label }, "the union has the type")
            return types.append(AvroType(.union, parts: branches, indexes: indexes))
        case .null: throw Refusal("the type null must be written in quotes")
        default: throw Refusal("a type must be a name, an object or a list, not \(quotedText(json.printed))")
        }
    }

    private mutating func type(named text: String, in namespace: String) throws(Refusal) -> TypeIndex {
        if let primitive = Self.primitive(text) { return primitive }
        let name = try AvroName(text, in: namespace)
        if let index = find(name) { return index }
        if let index = find(try AvroName(text, in: "")) { return index }
        let index = reserve(name)
        undefined[index] = located(Refusal(Self.problem(ofUndefined: name)))
        return index
    }

    private static func problem(ofUndefined name: AvroName) -> String {
        if let kind = AvroType.Kind(rawValue: name.simple), kind != .union {
            return
                "the type \(kind.rawValue) needs an object of its own: {\"type\": \"\(kind.rawValue)\", ...}"
        }
        return "neither the schema nor its references define the type \(quotedText(name.full))"
            + spellingHint(for: name.simple, among: TypeTable.primitives.map(\.label))
    }

    private static func primitive(_ text: String) -> TypeIndex? {
        AvroType.Kind.primitives.firstIndex { $0.rawValue == text }
    }

    private mutating func type(
        declaredBy fields: OrderedFields, in namespace: String, depth: Int
    ) throws(Refusal) -> TypeIndex {
        let word = try Attributes(fields: fields, owner: "schema").text("type")
        guard let kind = word == "error" ? .record : AvroType.Kind(rawValue: word), kind != .union else {
            return try type(named: word, in: namespace)
        }
        let attributes = Attributes(fields: fields, owner: kind == .fixed ? "fixed type" : word)
        switch kind {
        case .record, .enum, .fixed: return try define(kind, attributes, in: namespace, depth: depth)
        case .array, .map:
            let json = try attributes.required(kind == .array ? "items" : "values")
            let part = try type(json, in: namespace, depth: depth + 1)
            return types.append(
                AvroType(kind, parts: [part], properties: attributes.properties(except: Self.typeKeys)))
        default: return types.append(AvroType(kind, properties: attributes.properties(except: Self.typeKeys)))
        }
    }

    // MARK: Named types

    /// Gives a name its index before its type is complete.
    private mutating func reserve(_ name: AvroName) -> TypeIndex {
        let index = types.append(AvroType(.null, AvroType.Definition(name: name)))
        named[name] = index
        return index
    }

    private mutating func define(
        _ kind: AvroType.Kind, _ attributes: Attributes, in namespace: String, depth: Int
    ) throws(Refusal) -> TypeIndex {
        let name = try AvroName(attributes.text("name"), in: attributes["namespace"]?.text ?? namespace)
        try noteSpelling(name.simple)
        if name.namespace.isEmpty, Self.primitive(name.simple) != nil {
            throw Refusal("\(quotedText(name.simple)) is the name of a primitive type")
        }
        let earlier = find(name)
        let index = earlier ?? reserve(name)
        let isFirst = earlier == nil || undefined.removeValue(forKey: index) != nil
        let isOutermost = path.isEmpty
        if isOutermost { path = [name.simple] }
        let type = try namedType(kind, name, attributes, depth: depth)
        if isOutermost { path = [] }
        if isFirst {
            types[index] = type
        } else if !haveSameData(types[index], type) {
            // Repetitions must be accepted: the canonical form repeats the inner types of references.
            throw Refusal("the type \(quotedText(name.full)) has two different definitions")
        }
        return index
    }

    private func haveSameData(_ one: AvroType, _ other: AvroType) -> Bool {
        guard one.kind == other.kind, one.name == other.name, one.logicalType == other.logicalType,
            one.size == other.size, one.symbols == other.symbols,
            one.fields.map(\.name) == other.fields.map(\.name)
        else { return false }
        return one.parts.elementsEqual(other.parts) { $0 == $1 || haveSameData(types[$0], types[$1]) }
    }

    private mutating func namedType(
        _ kind: AvroType.Kind, _ name: AvroName, _ attributes: Attributes, depth: Int
    ) throws(Refusal) -> AvroType {
        var definition = AvroType.Definition(name: name, doc: attributes["doc"]?.text)
        var seen: Set<AvroName> = []
        for text in try attributes.aliases() {
            let alias = try AvroName(text, in: name.namespace)
            if seen.insert(alias).inserted { definition.aliases.append(alias) }
        }
        var indexes: NameDictionary<Int> = [:]
        switch kind {
        case .record:
            definition.isError = attributes["type"]?.text == "error"
            for json in try attributes.list("fields") {
                definition.fields.append(try field(json, in: name.namespace, depth: depth + 1))
            }
            indexes = try Self.indexes(of: definition.fields.map(\.name), "the record has the field")
        case .enum:
            definition.symbols = try attributes.names("symbols")
            for symbol in definition.symbols { try noteSpelling(symbol) }
            indexes = try Self.indexes(of: definition.symbols, "the enum has the symbol")
            definition.defaultSymbol = attributes["default"]?.text
            if let symbol = definition.defaultSymbol, indexes[symbol] == nil {
                throw attributes.refusal("default", expected: "one of its symbols")
            }
        default:
            guard let size = try attributes.required("size").integer, (0...Int64(Int32.max)).contains(size)
            else { throw attributes.refusal("size", expected: "a number of bytes") }
            definition.size = Int(size)
        }
        let reserved = kind == .enum ? Self.typeKeys + ["default"] : Self.typeKeys
        return AvroType(
            kind, definition, parts: definition.fields.map(\.type), indexes: indexes,
            properties: attributes.properties(except: reserved))
    }

    private mutating func field(
        _ json: OrderedJSON, in namespace: String, depth: Int
    ) throws(Refusal) -> AvroField {
        guard let fields = json.fields else { throw Refusal("a field must be an object") }
        let attributes = Attributes(fields: fields, owner: "field")
        let name = try attributes.text("name")
        try noteSpelling(name)
        path.append(name)
        let type = try type(attributes.required("type"), in: namespace, depth: depth)
        let word = attributes["order"] == nil ? "ascending" : try attributes.text("order")
        guard let order = AvroField.Order(rawValue: word.lowercased()) else {
            throw attributes.refusal("order", expected: "ascending, descending or ignore")
        }
        var defaultValue = attributes["default"]
        if let text = defaultValue?.text, [.float, .double].contains(types[type].kind),
            let number = Double(text)
        {
            defaultValue = JavaJSON.number(number)
        }
        let aliases = try attributes.aliases()
        path.removeLast()
        return AvroField(
            name: name, type: type, doc: attributes["doc"]?.text, defaultValue: defaultValue, order: order,
            aliases: aliases, properties: attributes.properties(except: Self.fieldKeys))
    }

    /// - Parameter complaint: the beginning of the message about a repeated name.
    private static func indexes(of names: [String], _ complaint: String) throws(Refusal) -> NameDictionary<
        Int
    > {
        var indexes: NameDictionary<Int> = [:]
        for (index, name) in names.enumerated() where indexes.updateValue(index, forKey: name) != nil {
            throw Refusal("\(complaint) \(quotedText(name)) twice")
        }
        return indexes
    }
}
