/// `Set<String>` for names that come from clients: two names are the same only if their bytes are.
public struct NameSet: Hashable, Sendable, Collection, ExpressibleByArrayLiteral, CustomStringConvertible {
    /// A position in the set.
    public typealias Index = Set<ExactName>.Index

    private var names: Set<ExactName>

    /// An empty set.
    public init() { names = [] }

    /// Each of the names once.
    public init(_ names: some Sequence<String>) { self.names = Set(names.lazy.map(ExactName.init)) }

    public init(arrayLiteral names: String...) { self.init(names) }

    private init(exact names: Set<ExactName>) { self.names = names }

    public var startIndex: Index { names.startIndex }
    public var endIndex: Index { names.endIndex }
    public var count: Int { names.count }
    public var isEmpty: Bool { names.isEmpty }
    public var description: String { sorted().description }

    /// The position after another.
    public func index(after index: Index) -> Index { names.index(after: index) }

    public subscript(index: Index) -> String { names[index].text }

    // MARK: The operations of Set

    /// Whether the set has a name with these bytes.
    public func contains(_ name: String) -> Bool { names.contains(ExactName(name)) }

    /// Adds a name, unless the set has one with these bytes.
    @discardableResult
    public mutating func insert(_ name: String) -> (inserted: Bool, memberAfterInsert: String) {
        (names.insert(ExactName(name)).inserted, name)
    }

    @discardableResult
    public mutating func remove(_ name: String) -> String? { names.remove(ExactName(name))?.text }

    /// Removes all names.
    public mutating func removeAll() { names.removeAll() }

    /// Adds names.
    public mutating func formUnion(_ other: some Sequence<String>) { for name in other { insert(name) } }

    /// Removes names.
    public mutating func subtract(_ other: some Sequence<String>) { for name in other { remove(name) } }

    /// This set with further names.
    public func union(_ other: some Sequence<String>) -> NameSet {
        NameSet(exact: names.union(other.lazy.map(ExactName.init)))
    }

    /// This set without some names.
    public func subtracting(_ other: some Sequence<String>) -> NameSet {
        NameSet(exact: names.subtracting(other.lazy.map(ExactName.init)))
    }

    /// The names that both have.
    public func intersection(_ other: some Sequence<String>) -> NameSet {
        NameSet(other.lazy.filter { contains($0) })
    }

    /// Whether none of the names is in the set.
    public func isDisjoint(with other: some Sequence<String>) -> Bool { !other.contains { contains($0) } }

    /// Whether all of the names are in the set.
    public func isSuperset(of other: some Sequence<String>) -> Bool { other.allSatisfy { contains($0) } }

    /// The names that satisfy a condition.
    public func filter(_ isIncluded: (String) throws -> Bool) rethrows -> NameSet {
        NameSet(exact: try names.filter { try isIncluded($0.text) })
    }
}
