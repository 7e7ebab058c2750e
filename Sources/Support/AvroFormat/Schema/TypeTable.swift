internal import SchemaFormat

typealias TypeIndex = Int

/// All types of a schema. They refer to each other by index, so that recursive types are freed.
struct TypeTable: Sendable {
    private let types: [AvroType]
    /// Kept separately, so that threads that check primitive values change no shared reference counts.
    let kinds: [AvroType.Kind]

    init(_ types: [AvroType]) {
        self.types = types
        kinds = types.map(\.kind)
    }

    subscript(index: TypeIndex) -> AvroType { types[index] }

    /// Bounds the depth at which a type is printed. A named type is written out where it is first used, so
    /// shallow texts can add up to a deep one.
    /// - Parameter known: types that are only named.
    func checkNesting(from root: TypeIndex, except known: Set<TypeIndex>) throws(Refusal) {
        var known = known
        var pending: [(index: TypeIndex, depth: Int)] = [(root, 0)]
        while let (index, depth) = pending.popLast() {
            if depth > SchemaLimits.depth { throw .tooDeep }
            if types[index].definition != nil, !known.insert(index).inserted { continue }
            for part in types[index].parts.reversed() { pending.append((part, depth + 1)) }
        }
    }
}
