internal import Base
internal import SchemaFormat
internal import TextFormats

/// Turns the texts of a schema and its references into a graph.
///
/// Subschemas wait in a queue instead of on the stack. References are resolved when that queue is empty,
/// because only then all identifiers are known.
final class SchemaCompiler {
    /// A document, or a subschema with an `$id` of its own.
    private struct Resource {
        let base: Address
        let root: SchemaSource
        var anchors: NameDictionary<SchemaSource> = [:]
        var dynamicAnchors: NameDictionary<NodeID> = [:]
    }

    /// Three bytes of text can make a subschema, which takes hundreds in memory.
    private static let maximumNodeCount = 100_000

    /// Resolved addresses and compiled patterns can be far larger than their text. Each byte costs a step.
    let budget = Budget(for: "reading the schema", stepCount: 2 * SchemaLimits.referencedByteCount)
    private var queue: [SchemaSource] = []
    private var nodes: [SchemaNode] = []
    private var uses: [(source: SchemaSource, isDynamic: Bool)] = []
    private var resources: [Resource] = []
    private var rootsByAddress: NameDictionary<SchemaSource> = [:]
    private var referencesByName: NameDictionary<SchemaSource> = [:]
    private var patterns: NameDictionary<Pattern> = [:]

    func compile(_ text: String, references: [ReferencedSchema]) throws(SchemaError) -> SchemaGraph {
        let root = try addDocument(text, named: "", base: Address(""), draft: .draft7)
        for reference in references {
            let name = Address(reference.name)
            if let dialect = root.json["$schema"]?.text, dialect == reference.name, Draft(name) == nil {
                throw .invalidSchema("#/$schema: custom meta-schemas are not supported; name a draft")
            }
            referencesByName[name.document] = try addDocument(
                reference.text, named: reference.name, base: resolve(name, from: root), draft: root.draft)
        }
        var links: [Link] = []
        while links.count < uses.count {
            let use = uses[links.count]
            links.append(try link(from: use.source, isDynamic: use.isDynamic))
        }
        return SchemaGraph(nodes: nodes, links: links, dynamicAnchors: resources.map(\.dynamicAnchors))
    }

    /// The number of a subschema, which is read later.
    func node(for source: SchemaSource) throws(SchemaError) -> NodeID {
        if let id = source.id { return id }
        guard queue.count < Self.maximumNodeCount else {
            throw .beyondLimit("the schema has more than \(Self.maximumNodeCount) subschemas")
        }
        let id = NodeID(index: queue.count)
        source.id = id
        queue.append(source)
        return id
    }

    /// Returns the index that the reference will have in `SchemaGraph.links`.
    func addLink(_ source: SchemaSource, isDynamic: Bool) -> Int {
        uses.append((source, isDynamic))
        return uses.count - 1
    }

    func pattern(_ text: String, at place: Place) throws(SchemaError) -> Pattern {
        if let known = patterns[text] { return known }
        let pattern = try Pattern(text, at: place, budget: budget)
        patterns[text] = pattern
        return pattern
    }

    // MARK: Documents and identifiers

    private func addDocument(
        _ text: String, named name: String, base: Address, draft: Draft
    ) throws(SchemaError) -> SchemaSource {
        let subject = name.isEmpty ? "the schema" : "the reference \(quotedText(name))"
        guard text.utf8.count <= SchemaLimits.textByteCount else {
            throw .beyondLimit("\(subject) has more than \(SchemaLimits.textByteCount) bytes")
        }
        let json: OrderedJSON
        do {
            json = try OrderedJSON.parse(Array(text.utf8), maximumDepth: SchemaLimits.depth)
        } catch {
            if error.exceededDepth != nil { throw .beyondLimit("\(subject) has \(error)") }
            throw .invalidSchema("\(subject) is not JSON: \(error)")
        }
        let root = SchemaSource(json, at: Place(document: name), draft: draft, resource: resources.count)
        addResource(root, at: base)
        _ = try node(for: root)
        try readQueue()
        return root
    }

    private func addResource(_ root: SchemaSource, at base: Address) {
        root.resource = resources.count
        resources.append(Resource(base: base, root: root))
        // Generated schemas often repeat an identifier that nothing refers to.
        if rootsByAddress[base.document] == nil { rootsByAddress[base.document] = root }
    }

    private func readQueue() throws(SchemaError) {
        while nodes.count < queue.count {
            let source = queue[nodes.count]
            guard source.json.fields != nil || source.json.boolean != nil else {
                throw source.mismatch("a schema (an object or a boolean)")
            }
            try readIdentifiers(of: source)
            nodes.append(try SchemaNode(KeywordReader(source, compiler: self)))
        }
    }

    private func readIdentifiers(of source: SchemaSource) throws(SchemaError) {
        let isDocument = resources[source.resource].root === source
        if isDocument || source.json["$id"] != nil, let dialect = source["$schema"] {
            let address = Address(try dialect.text())
            if address.isOfSpecification && Draft(address) == nil {
                throw dialect.mismatch("the address of draft 4, 6, 7, 2019-09 or 2020-12")
            }
            // Like Confluent's registry, read the dialects of other tools as the default draft.
            source.draft = Draft(address) ?? source.draft
        }
        if source.isOnlyReference && !isDocument { return }
        if let text = try (source.keyword("$id") ?? source.keyword("id"))?.text() {
            let id = Address(text)
            if !id.document.isEmpty { addResource(source, at: try resolve(id, from: source)) }
            if !id.fragment.isEmpty { resources[source.resource].anchors[id.fragment] = source }
        }
        let index = source.resource
        if let name = try source.keyword("$anchor")?.text() { resources[index].anchors[name] = source }
        if let name = try source.keyword("$dynamicAnchor")?.text() {
            resources[index].anchors[name] = source
            resources[index].dynamicAnchors[name] = source.id
        }
        if try source.keyword("$recursiveAnchor")?.boolean() == true, resources[index].root === source {
            resources[index].dynamicAnchors[""] = source.id
        }
    }

    // MARK: References

    private func resolve(_ address: Address, from source: SchemaSource) throws(SchemaError) -> Address {
        let base = resources[source.resource].base
        try budget.spend(base.document.utf8.count)
        return address.resolved(against: base)
    }

    private func link(from use: SchemaSource, isDynamic: Bool) throws(SchemaError) -> Link {
        let text = try use.text()
        let address = Address(text)
        let resource = try resourceIndex(named: address, by: use)
        let fragment = PercentText.decode(address.fragment) ?? address.fragment
        let isPointer = fragment.isEmpty || fragment.hasPrefix("/")
        let root = resources[resource].root
        guard let source = isPointer ? root.descendant(at: fragment) : resources[resource].anchors[fragment]
        else { throw .invalidSchema("\(use.place): there is nothing at \(quotedText(text, limit: 200))") }
        let target = try node(for: source)
        // A pointer can lead into an unknown keyword, which was not read as a schema so far.
        try readQueue()
        let isReplaceable = isDynamic && resources[resource].dynamicAnchors[fragment] == target
        return Link(target: target, dynamicAnchor: isReplaceable ? fragment : nil)
    }

    private func resourceIndex(named address: Address, by use: SchemaSource) throws(SchemaError) -> Int {
        let name = address.document
        if name.isEmpty { return use.resource }
        let resolved = try resolve(address, from: use)
        if let root = rootsByAddress[resolved.document] ?? referencesByName[name] {
            return root.resource
        }
        throw .invalidSchema(
            """
            \(use.place): \(quotedText(name, limit: 200)) is not among the schema's references, and no URL \
            or file is ever opened; register that schema, and add a reference with this name
            """)
    }
}
