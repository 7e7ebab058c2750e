/// Values by name, with the names in order: those with one beginning lie side by side.
public struct NamedTable<Value: Equatable & Sendable>: Equatable, Sendable {
    private var values: NameDictionary<Value> = [:]
    /// In order.
    private var names: [String] = []

    public var count: Int { names.count }

    public subscript(name: String) -> Value? { values[name] }

    /// The name that a record of a removal means. The controller removes only names that exist, but earlier
    /// releases also found them by an equivalent spelling, and recorded that.
    func removedName(_ name: String) -> String {
        values[name] != nil ? name : names.first { ExactName($0).wasSame(as: ExactName(name)) } ?? name
    }

    /// All names that begin with `prefix`, in order.
    public func names(beginningWith prefix: String) -> ArraySlice<String> {
        let start = place { $0 < prefix }
        let end = place { $0 < prefix || $0.hasPrefix(prefix) }
        return names[start..<end]
    }

    /// How many names there are for which `isBefore` holds, which are the first ones.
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

    /// Removes all of `gone` in one pass, as a session may hold thousands.
    mutating func remove(_ gone: NameSet) {
        if gone.isEmpty { return }
        for name in gone { values[name] = nil }
        names.removeAll { gone.contains($0) }
    }
}
