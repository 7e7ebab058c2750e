internal import SchemaFormat

typealias TypeIndex = Int

/// All types of a schema. They refer to each other by index, so that recursive types are freed.
struct TypeTable: Sendable {
    /// The types of one text.
    typealias Segment = (
        types: SegmentedArray<AvroType>.Segment, kinds: SegmentedArray<AvroType.Kind>.Segment
    )

    /// The primitive types without properties, which have the first indexes in all schemas.
    static let primitives: [AvroType] = AvroType.Kind.primitives.map { AvroType($0) }

    private var types = SegmentedArray(primitives)
    /// Kept separately, so that threads that check primitive values change no shared reference counts.
    private var kinds = SegmentedArray<AvroType.Kind>()
    private let primitiveKinds = AvroType.Kind.primitives

    var current: Segment { (types.current, kinds.current) }

    subscript(index: TypeIndex) -> AvroType {
        get { types.original(at: index) }
        set { (types[index], kinds[index]) = (newValue, newValue.kind) }
    }

    @inline(__always)
    func kind(of index: TypeIndex) -> AvroType.Kind {
        index < primitiveKinds.count ? primitiveKinds[index] : kinds.original(at: index)
    }

    mutating func beginSegment() {
        let id = SharedImports.newID()
        types.beginSegment(id: id)
        kinds.beginSegment(id: id)
    }

    mutating func add(_ segment: Segment) {
        types.add(segment.types)
        kinds.add(segment.kinds)
    }

    mutating func append(_ type: AvroType) -> TypeIndex {
        types.append(type)
        kinds.append(type.kind)
        return types.nextIndex - 1
    }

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
