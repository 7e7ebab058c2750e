/// A dictionary by name that also keeps its names sorted, for lookups by prefix.
public struct NamedTable<Value: Equatable & Sendable>: Equatable, Sendable {
    private var values: NameDictionary<Value> = [:]
    /// The names in sorted order.
    private var names: [String] = []

    public var count: Int { names.count }

    public subscript(name: String) -> Value? { values[name] }

    /// Returns the name of the entry that a removal record for `name` removes. That is `name` itself if it
    /// exists, otherwise a stored name that Unicode treats as equivalent. Earlier releases accepted such
    /// equivalent spellings and wrote them to removal records.
    func removedName(_ name: String) -> String {
        values[name] != nil ? name : names.first { ExactName($0).wasSame(as: ExactName(name)) } ?? name
    }

    /// All names that begin with `prefix`, in order.
    public func names(beginningWith prefix: String) -> ArraySlice<String> {
        let start = place { $0 < prefix }
        let end = place { $0 < prefix || $0.hasPrefix(prefix) }
        return names[start..<end]
    }

    /// Binary search: the index of the first name for which `isBefore` is false.
    private func place(_ isBefore: (String) -> Bool) -> Int {
        var (low, high) = (0, names.count)
        while low < high {
            let middle = (low + high) / 2
            if isBefore(names[middle]) { low = middle + 1 } else { high = middle }
        }
        return low
    }

    mutating func set(_ name: String, _ value: Value) {
        if values.updateValue(value, forKey: name) != nil { return }
        names.insert(name, at: place { $0 < name })
    }

    /// Removes the entries named in `gone`. Makes a single pass over the table, because the end of a client's
    /// session may remove thousands of leases or keys at once.
    mutating func remove(_ gone: NameSet) {
        if gone.isEmpty { return }
        for name in gone { values[name] = nil }
        names.removeAll { gone.contains($0) }
    }
}
