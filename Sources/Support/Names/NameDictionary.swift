/// `[String: Value]` for names that come from clients: two keys are the same only if their bytes are.
public struct NameDictionary<Value>: Collection, ExpressibleByDictionaryLiteral {
    /// A name with its value.
    public typealias Element = (key: String, value: Value)
    /// A position in the dictionary.
    public typealias Index = Dictionary<ExactName, Value>.Index

    @usableFromInline
    var storage: [ExactName: Value]

    /// An empty dictionary.
    @inlinable
    public init() { storage = [:] }

    public init(dictionaryLiteral pairs: (String, Value)...) { self.init(pairs) { _, last in last } }

    /// The pairs; `combine` chooses among the values of a name that occurs twice.
    public init(_ pairs: some Sequence<(String, Value)>, uniquingKeysWith combine: (Value, Value) -> Value) {
        storage = Dictionary(pairs.lazy.map { (ExactName($0), $1) }, uniquingKeysWith: combine)
    }

    /// The pairs, whose names must differ.
    public init(uniqueKeysWithValues pairs: some Sequence<(String, Value)>) {
        storage = Dictionary(uniqueKeysWithValues: pairs.lazy.map { (ExactName($0), $1) })
    }

    /// The values by their names, each list in the order of `values`.
    public init<Values: Sequence>(grouping values: Values, by name: (Values.Element) -> String)
    where Value == [Values.Element] {
        storage = Dictionary(grouping: values) { ExactName(name($0)) }
    }

    private init(exact storage: [ExactName: Value]) { self.storage = storage }

    @inlinable public var startIndex: Index { storage.startIndex }
    @inlinable public var endIndex: Index { storage.endIndex }
    @inlinable public var count: Int { storage.count }
    @inlinable public var isEmpty: Bool { storage.isEmpty }

    /// The position after another.
    @inlinable
    public func index(after index: Index) -> Index { storage.index(after: index) }

    @inlinable
    public subscript(index: Index) -> Element {
        let (name, value) = storage[index]
        return (name.text, value)
    }

    // MARK: The operations of Dictionary

    /// A copy of the names, in no order.
    public var keys: [String] { storage.keys.map(\.text) }

    @inlinable public var values: Dictionary<ExactName, Value>.Values { storage.values }

    @inlinable
    public subscript(name: String) -> Value? {
        get { storage[ExactName(name)] }
        _modify { yield &storage[ExactName(name)] }
    }

    @inlinable
    public subscript(name: String, default value: @autoclosure () -> Value) -> Value {
        get { storage[ExactName(name)] ?? value() }
        _modify { yield &storage[ExactName(name), default: value()] }
    }

    /// Stores a value, and returns the one that the name had before.
    @inlinable @discardableResult
    public mutating func updateValue(_ value: Value, forKey name: String) -> Value? {
        storage.updateValue(value, forKey: ExactName(name))
    }

    /// Removes a name, and returns its value.
    @inlinable @discardableResult
    public mutating func removeValue(forKey name: String) -> Value? {
        storage.removeValue(forKey: ExactName(name))
    }

    /// Removes all names.
    public mutating func removeAll() { storage.removeAll() }

    /// The entries of both dictionaries, with one value chosen for each name that both have.
    public func merging(
        _ other: NameDictionary, uniquingKeysWith combine: (Value, Value) -> Value
    ) -> NameDictionary {
        NameDictionary(exact: storage.merging(other.storage, uniquingKeysWith: combine))
    }

    /// The same names with transformed values.
    public func mapValues<Other>(_ transform: (Value) throws -> Other) rethrows -> NameDictionary<Other> {
        NameDictionary<Other>(exact: try storage.mapValues(transform))
    }

    /// The entries that satisfy a condition.
    public func filter(_ isIncluded: (Element) throws -> Bool) rethrows -> NameDictionary {
        NameDictionary(exact: try storage.filter { try isIncluded(($0.key.text, $0.value)) })
    }
}

extension NameDictionary: Equatable where Value: Equatable {}
extension NameDictionary: Hashable where Value: Hashable {}
extension NameDictionary: Sendable where Value: Sendable {}
