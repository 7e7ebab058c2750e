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
        var base: Address
        /// The `$id`, and the resource against which it is resolved; nil for a document.
        let origin: (id: Address, resource: Int)?
        let root: SchemaSource
        var anchors: NameDictionary<SchemaSource> = [:]
        var dynamicAnchors: NameDictionary<NodeID> = [:]
    }

    private typealias Use = (source: SchemaSource, isDynamic: Bool)

    /// A reference that was compiled on its own. Threads can share it, because its sources are frozen.
    private struct Document: @unchecked Sendable {
        let root: SchemaSource
        let nodes: SegmentedArray<SchemaNode>.Segment
        let links: SegmentedArray<Link>.Segment
        let resources: SegmentedArray<Resource>.Segment
        let openLinks: [(index: Int, use: Use)]
        let stepCount: Int
    }

    /// Three bytes of text can make a subschema, which takes hundreds in memory.
    private static let maximumNodeCount = 100_000

    /// Resolved addresses and compiled patterns can be far larger than their text. Each byte costs a step.
    let budget = Budget(for: "reading the schema", stepCount: 2 * SchemaLimits.referencedByteCount)
    private var queue: [SchemaSource] = []
    private var nodes: SegmentedArray<SchemaNode>
    private var links: SegmentedArray<Link>
    private var resources: SegmentedArray<Resource>
    /// The links that have no target yet.
    private var openLinks: ArraySlice<(index: Int, use: Use)> = []
    private var sharedNodeCount = 0
    private var sharedResources: [Int] = []
    private var identifierCount = 0
    private var footprint = Footprint()
    private var rootsByAddress: NameDictionary<SchemaSource> = [:]
    private var referencesByName: NameDictionary<SchemaSource> = [:]
    private var patterns: NameDictionary<Pattern> = [:]

    private init(segment id: Int = 0) {
        nodes = SegmentedArray(id: id)
        links = SegmentedArray(id: id)
        resources = SegmentedArray(id: id)
    }

    static func compile(_ text: String, references: [ReferencedSchema]) throws(SchemaError) -> (
        SchemaGraph, Footprint
    ) {
        // Sharing fails if a pointer leads to a place that a reference does not read as a schema by itself.
        if !references.isEmpty, let result = try? SchemaCompiler().compile(text, references, shares: true) {
            return result
        }
        return try SchemaCompiler().compile(text, references, shares: false)
    }

    private func compile(_ text: String, _ references: [ReferencedSchema], shares: Bool) throws(SchemaError)
        -> (SchemaGraph, Footprint)
    {
        let root = try addDocument(text, named: "", base: Address(""), draft: .draft7)
        for reference in references {
            let name = Address(reference.name)
            if let dialect = root.json["$schema"]?.text, dialect == reference.name, Draft(name) == nil {
                throw .invalidSchema("#/$schema: custom meta-schemas are not supported; name a draft")
            }
            let base = try resolve(name, from: root.resource)
            if shares, let document = Self.document(of: reference, draft: root.draft),
                footprint.imports.updateValue(reference.text.utf8.count, forKey: document.nodes.id) == nil
            {
                try add(document, at: base)
                referencesByName[name.document] = document.root
            } else {
                referencesByName[name.document] = try addDocument(
                    reference.text, named: reference.name, base: base, draft: root.draft)
            }
        }
        while let (index, use) = openLinks.popFirst() {
            links[index] = try link(from: use.source, isDynamic: use.isDynamic)
        }
        var anchors: [Int: NameDictionary<NodeID>] = [:]
        for index in sharedResources + resources.current.indices
        where !resources[index].dynamicAnchors.isEmpty {
            anchors[index] = resources[index].dynamicAnchors
        }
        return (SchemaGraph(nodes: nodes, links: links, dynamicAnchors: anchors), footprint)
    }

    /// The number of a subschema, which is read later.
    func node(for source: SchemaSource) throws(SchemaError) -> NodeID {
        if let id = source.id { return id }
        if source.isFrozen { throw source.mismatch("a subschema") }
        let id = NodeID(index: nodes.current.indices.lowerBound + queue.count)
        source.id = id
        queue.append(source)
        try checkNodeCount()
        return id
    }

    private func checkNodeCount() throws(SchemaError) {
        guard queue.count + sharedNodeCount > Self.maximumNodeCount else { return }
        throw .beyondLimit("the schema has more than \(Self.maximumNodeCount) subschemas")
    }

    /// Returns the index of the reference in `SchemaGraph.links`. Its target is found later.
    func addLink(_ source: SchemaSource, isDynamic: Bool) -> Int {
        let index = links.nextIndex
        links.append(Link(target: .root, dynamicAnchor: nil))
        openLinks.append((index, (source, isDynamic)))
        return index
    }

    func pattern(_ text: String, at place: Place) throws(SchemaError) -> Pattern {
        if let known = patterns[text] { return known }
        let pattern = try Pattern(text, at: place, budget: budget)
        patterns[text] = pattern
        return pattern
    }

    // MARK: Shared documents

    /// Nil for a reference that must be read together with the schema.
    private static func document(of reference: ReferencedSchema, draft: Draft) -> Document? {
        let key = SharedImports.Key(.json, reference, context: [Draft.allCases.count { $0 < draft }])
        if let known: Document = SharedImports.find(key) { return known }
        let document = try? SchemaCompiler(segment: SharedImports.newID()).compileAlone(
            reference, draft: draft)
        if let document { SharedImports.keep(document, for: key) }
        return document
    }

    /// Resolves the links within a document. The others depend on the schema that uses it.
    private func compileAlone(_ reference: ReferencedSchema, draft: Draft) throws(SchemaError) -> Document? {
        let root = try addDocument(reference.text, named: reference.name, base: Address(""), draft: draft)
        let knownCount = identifierCount
        // Libraries keep their types here, also with drafts that do not know these keywords.
        for case let library? in [root["$defs"], root["components"]?["schemas"]] {
            for (name, value) in library.json.fields ?? OrderedFields() {
                _ = try node(for: library.child(value, named: name))
            }
        }
        try readQueue()
        var outward: [(index: Int, use: Use)] = []
        while let (index, use) = openLinks.popFirst() {
            if Address(try use.source.text()).document.isEmpty {
                links[index] = try link(from: use.source, isDynamic: use.isDynamic)
            } else {
                outward.append((index, use))
            }
        }
        // An identifier within an unknown keyword counts only after a pointer has led there.
        guard identifierCount == knownCount else { return nil }
        root.freeze()
        return Document(
            root: root, nodes: nodes.current, links: links.current, resources: resources.current,
            openLinks: outward, stepCount: budget.spent)
    }

    private func add(_ document: Document, at base: Address) throws(SchemaError) {
        sharedNodeCount += document.nodes.elements.count
        try checkNodeCount()
        try budget.spend(document.stepCount)
        nodes.add(document.nodes)
        links.add(document.links)
        resources.add(document.resources)
        openLinks += document.openLinks
        footprint.ownByteCount += 8 * document.openLinks.count
        sharedResources += document.resources.indices
        for index in document.resources.indices {
            var address = base
            if let (id, outer) = resources[index].origin { address = try resolve(id, from: outer) }
            resources[index].base = address
            publish(resources[index])
        }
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
        let root = SchemaSource(json, at: Place(document: name), draft: draft, resource: resources.nextIndex)
        footprint.ownByteCount += text.utf8.count
        addResource(root, at: base)
        _ = try node(for: root)
        try readQueue()
        return root
    }

    private func addResource(_ root: SchemaSource, at base: Address, id: Address? = nil) {
        let resource = Resource(base: base, origin: id.map { ($0, root.resource) }, root: root)
        root.resource = resources.nextIndex
        resources.append(resource)
        publish(resource)
    }

    private func publish(_ resource: Resource) {
        let address = resource.base.document
        // Generated schemas often repeat an identifier that nothing refers to.
        if rootsByAddress[address] == nil { rootsByAddress[address] = resource.root }
    }

    private func readQueue() throws(SchemaError) {
        while nodes.current.elements.count < queue.count {
            let source = queue[nodes.current.elements.count]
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
        identifierCount += ["$id", "id", "$anchor", "$dynamicAnchor"].count { source.keyword($0) != nil }
        if let text = try (source.keyword("$id") ?? source.keyword("id"))?.text() {
            let id = Address(text)
            if !id.document.isEmpty {
                addResource(source, at: try resolve(id, from: source.resource), id: id)
            }
            if !id.fragment.isEmpty { resources[source.resource].anchors[id.fragment] = source }
        }
        let index = source.resource
        // Confluent's converter names recursive types with draft 4's keyword, but states no draft.
        if let text = source.json["id"]?.text, text.hasPrefix("#") {
            let name = Address(text).fragment
            if resources[index].anchors[name] == nil { resources[index].anchors[name] = source }
        }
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

    private func resolve(_ address: Address, from resource: Int) throws(SchemaError) -> Address {
        let base = resources[resource].base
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
        let resolved = try resolve(address, from: use.resource)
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
