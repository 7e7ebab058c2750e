internal import Base

/// The references that this process has parsed lately. They are found by their content, so none is ever
/// outdated, and a caller gets only what it has the text of.
public enum SharedImports {
    /// All that the result of parsing depends on.
    public struct Key: Hashable, Sendable {
        private let type: SchemaType
        private let name: ExactName
        private let context: [Int]
        private let text: ExactName

        /// - Parameter context: tells apart the meanings that the text has in different schemas.
        public init(_ type: SchemaType, _ reference: ReferencedSchema, context: [Int]) {
            self.type = type
            self.context = context
            (name, text) = (ExactName(reference.name), ExactName(reference.text))
        }

        fileprivate var byteCount: Int { name.text.utf8.count + text.text.utf8.count }
    }

    private static let lastID = Locked(0)
    private static let cache = Locked(
        BoundedCache<Key, any Sendable>(byteLimit: 2 * SchemaLimits.referencedByteCount))

    /// The ID for the segments of a text that is about to be parsed.
    public static func newID() -> Int {
        lastID.withLock { id in
            id += 1
            return id
        }
    }

    /// Nil if the reference was never kept, or has left the cache.
    public static func find<Parsed: Sendable>(_ key: Key) -> Parsed? { cache.withLock { $0[key] } as? Parsed }

    /// Offers a parsed reference to later schemas.
    public static func keep(_ parsed: some Sendable, for key: Key) {
        cache.withLock { $0.add(parsed, for: key, Footprint(ownByteCount: key.byteCount)) }
    }
}
