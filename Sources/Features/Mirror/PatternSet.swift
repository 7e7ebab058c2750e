internal import Security

extension AccessControlEntry.Pattern {
    private var isWildcard: Bool { kind == .literal && name == Self.wildcard }

    /// Whether the pattern stands for more than one name.
    var isBroad: Bool { kind == .prefixed || isWildcard }

    /// Whether the pattern has all resources of another one.
    func covers(_ other: Self) -> Bool {
        guard type == other.type else { return false }
        if kind == .literal { return isWildcard || self == other }
        return !other.isWildcard && other.name.utf8.starts(with: name.utf8)
    }
}

/// Patterns of ACLs. Two patterns have no resource in common unless one covers the other.
struct PatternSet {
    typealias Pattern = AccessControlEntry.Pattern

    private var members: Set<Pattern> = []
    private var ordered: [Pattern] = []
    private var broad: [Pattern] = []

    init(_ patterns: [Pattern] = []) {
        for pattern in patterns { insert(pattern) }
    }

    mutating func insert(_ pattern: Pattern) {
        guard members.insert(pattern).inserted else { return }
        ordered.append(pattern)
        if pattern.isBroad { broad.append(pattern) }
    }

    func covers(_ pattern: Pattern) -> Bool {
        members.contains(pattern) || broad.contains { $0.covers(pattern) }
    }

    /// The resources that the set has in common with a pattern.
    func parts(of pattern: Pattern) -> [Pattern] {
        if covers(pattern) { return [pattern] }
        return pattern.isBroad ? ordered.filter(pattern.covers) : []
    }
}
