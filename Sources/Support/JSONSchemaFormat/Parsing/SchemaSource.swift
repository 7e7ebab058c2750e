internal import SchemaFormat
internal import TextFormats

/// A value in the text of a schema. There is one instance for each place, however that place is reached.
final class SchemaSource {
    let json: OrderedJSON
    let place: Place
    var draft: Draft
    /// The index of the resource against whose address references are resolved.
    var resource: Int
    /// Set if the value is used as a schema.
    var id: NodeID?
    private var children: NameDictionary<SchemaSource> = [:]
    private(set) var isFrozen = false

    init(_ json: OrderedJSON, at place: Place, draft: Draft, resource: Int) {
        self.json = json
        self.place = place
        self.draft = draft
        self.resource = resource
    }

    /// Up to draft 7, the keywords beside a `$ref` mean nothing.
    var isOnlyReference: Bool { draft <= .draft7 && json["$ref"] != nil }

    /// A field of an object, or an item of an array.
    subscript(key: String) -> SchemaSource? {
        if isFrozen { return children[key] }
        guard let items = json.array else { return json[key].map { child($0, named: key) } }
        guard let index = Int(key), items.indices.contains(index), String(index) == key else { return nil }
        return child(items[index], named: key)
    }

    func keyword(_ name: String) -> SchemaSource? { self[name].flatMap { draft.knows(name) ? $0 : nil } }

    func child(_ value: OrderedJSON, named key: String) -> SchemaSource {
        if let known = children[key] { return known }
        let child = SchemaSource(value, at: place[key], draft: draft, resource: resource)
        children[key] = child
        return child
    }

    /// Ends all changes, so that threads can share the value. Only the ways to subschemas are kept.
    func freeze() {
        for child in children.values { child.freeze() }
        children = children.filter { $0.value.id != nil || !$0.value.children.isEmpty }
        isFrozen = true
    }

    /// Follows a JSON pointer (RFC 6901).
    func descendant(at pointer: String) -> SchemaSource? {
        let parts = pointer.unicodeScalars.split(separator: "/", omittingEmptySubsequences: false)
        let keys = parts.dropFirst().map(Self.unescaped)
        if let found = keys.reduce(self, { $0?[$1] }) { return found }
        // The place may exist although it was not kept.
        if isFrozen, json["$defs"] != nil { return nil }
        // Confluent's registry finds the entries of `definitions` under `$defs` too.
        return keys.first == "$defs" ? keys.dropFirst().reduce(self["definitions"]) { $0?[$1] } : nil
    }

    private static func unescaped(_ part: Substring.UnicodeScalarView) -> String {
        var key = String.UnicodeScalarView()
        var rest = part
        while let scalar = rest.popFirst() {
            let isEscape = scalar == "~" && (rest.first == "0" || rest.first == "1")
            key.append(isEscape && rest.removeFirst() == "1" ? "/" : scalar)
        }
        return String(key)
    }

    // MARK: Expected values

    func mismatch(_ expected: String) -> SchemaError {
        .invalidSchema("\(place): expected \(expected), found \(listing([json]))")
    }

    func text() throws(SchemaError) -> String {
        guard let text = json.text else { throw mismatch("a string") }
        return text
    }

    func boolean() throws(SchemaError) -> Bool {
        guard let value = json.boolean else { throw mismatch("true or false") }
        return value
    }

    func array() throws(SchemaError) -> [OrderedJSON] {
        guard let values = json.array else { throw mismatch("an array") }
        return values
    }

    func names() throws(SchemaError) -> [String] {
        guard let names = json.array?.compactMap(\.text), names.count == json.array?.count else {
            throw mismatch("an array of property names")
        }
        var seen: NameSet = []
        return names.filter { seen.insert($0).inserted }
    }
}
