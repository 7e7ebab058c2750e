/// Rules by the patterns of resources of one type. Finding those that apply to a resource takes a lookup for
/// its name and a binary search for each prefix that fits, however many patterns there are.
struct ResourceTable: Sendable {
    typealias Pattern = AccessControlEntry.Pattern

    private struct Prefix {
        let name: [UInt8]
        var rules: AccessRules
    }

    /// Of the pattern `*`.
    private var wildcard: AccessRules?
    private var literals: NameDictionary<AccessRules> = [:]
    /// In the order of their bytes.
    private var prefixes: [Prefix] = []

    var isEmpty: Bool { wildcard == nil && literals.isEmpty && prefixes.isEmpty }

    subscript(pattern: Pattern) -> AccessRules? {
        if pattern.kind == .prefixed {
            let name = Array(pattern.name.utf8)
            let place = count(before: name.span)
            return holds(name, at: place) ? prefixes[place].rules : nil
        }
        return pattern.name == Pattern.wildcard ? wildcard : literals[pattern.name]
    }

    mutating func insert(_ entry: AccessControlEntry) {
        let (rule, pattern) = (AccessRules.Rule(entry), entry.pattern)
        if pattern.kind == .literal {
            if pattern.name != Pattern.wildcard {
                literals[pattern.name, default: AccessRules()].insert(rule)
            } else if wildcard?.insert(rule) == nil {
                wildcard = AccessRules([rule])
            }
            return
        }
        let name = Array(pattern.name.utf8)
        let place = count(before: name.span)
        if !holds(name, at: place) { prefixes.insert(Prefix(name: name, rules: AccessRules()), at: place) }
        prefixes[place].rules.insert(rule)
    }

    mutating func remove(_ entry: AccessControlEntry) {
        let (rule, pattern) = (AccessRules.Rule(entry), entry.pattern)
        if pattern.kind == .literal {
            if pattern.name == Pattern.wildcard {
                wildcard?.remove(rule)
                if wildcard?.all.isEmpty ?? false { wildcard = nil }
            } else {
                literals[pattern.name]?.remove(rule)
                if literals[pattern.name]?.all.isEmpty ?? false { literals[pattern.name] = nil }
            }
            return
        }
        let name = Array(pattern.name.utf8)
        let place = count(before: name.span)
        guard holds(name, at: place) else { return }
        prefixes[place].rules.remove(rule)
        if prefixes[place].rules.all.isEmpty { prefixes.remove(at: place) }
    }

    private func holds(_ name: [UInt8], at place: Int) -> Bool {
        place < prefixes.count && prefixes[place].name == name
    }

    /// Calls `body` with the rules of all patterns that apply to a resource.
    func forEach(for name: String, _ body: (AccessRules) -> Void) {
        if let wildcard { body(wildcard) }
        if !literals.isEmpty, let value = literals[name] { body(value) }
        if !prefixes.isEmpty { forEachPrefix(of: name.utf8.span) { body(prefixes[$0].rules) } }
    }

    /// Calls `body` with the rules of all patterns that apply to every resource whose name begins so.
    func forEach(forPrefix name: String, _ body: (AccessRules) -> Void) {
        if let wildcard { body(wildcard) }
        forEachPrefix(of: name.utf8.span) { body(prefixes[$0].rules) }
    }

    /// As `forEach(for:)`, with the patterns.
    func forEachPattern(of type: ResourceType, for name: String, _ body: (Pattern, AccessRules) -> Void) {
        if let value = literals[name] { body(Pattern(type, name), value) }
        forEachPrefix(of: name.utf8.span) { place in
            let prefix = prefixes[place]
            body(Pattern(type, String(decoding: prefix.name, as: UTF8.self), .prefixed), prefix.rules)
        }
        if let wildcard { body(Pattern(type, Pattern.wildcard), wildcard) }
    }

    /// Calls `body` with the places of all prefixes that a name has, the longest first.
    ///
    /// Of the prefixes that do not come after the name in order, the last one either fits, or has everything
    /// that the fitting ones consist of in common with the name. The search goes on with that part.
    private func forEachPrefix(of name: Span<UInt8>, _ body: (Int) -> Void) {
        var length = name.count
        var place = prefixes.count
        while length > 0 {
            place = count(upTo: name.extracting(first: length), among: place) - 1
            guard place >= 0 else { return }
            let prefix = prefixes[place].name
            let common = Self.commonCount(prefix.span, name.extracting(first: length))
            if common == prefix.count {
                body(place)
                length = common - 1
            } else {
                length = common
            }
        }
    }

    /// Calls `body` with all patterns and their rules, in no order, until it returns false.
    func forEachPattern(of type: ResourceType, _ body: (Pattern, AccessRules) -> Bool) {
        if let wildcard, !body(Pattern(type, Pattern.wildcard), wildcard) { return }
        for (name, value) in literals where !body(Pattern(type, name), value) { return }
        for prefix in prefixes {
            let pattern = Pattern(type, String(decoding: prefix.name, as: UTF8.self), .prefixed)
            if !body(pattern, prefix.rules) { return }
        }
    }

    // MARK: Order

    private func count(before name: Span<UInt8>) -> Int {
        partition(prefixes.count) { Self.isOrdered($0.span, before: name, orEqual: false) }
    }

    private func count(upTo name: Span<UInt8>, among first: Int) -> Int {
        partition(first) { Self.isOrdered($0.span, before: name, orEqual: true) }
    }

    /// The number of prefixes among the first `count` for which the condition holds, which come before the
    /// others.
    private func partition(_ count: Int, _ condition: ([UInt8]) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if condition(prefixes[middle].name) { low = middle + 1 } else { high = middle }
        }
        return low
    }

    private static func commonCount(_ left: Span<UInt8>, _ right: Span<UInt8>) -> Int {
        let shorter = min(left.count, right.count)
        var count = 0
        while count < shorter && left[count] == right[count] { count += 1 }
        return count
    }

    private static func isOrdered(_ left: Span<UInt8>, before right: Span<UInt8>, orEqual: Bool) -> Bool {
        let common = commonCount(left, right)
        if common < left.count && common < right.count { return left[common] < right[common] }
        return left.count < right.count || (orEqual && left.count == right.count)
    }
}
