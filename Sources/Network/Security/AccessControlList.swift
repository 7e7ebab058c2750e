public import SystemIO

/// All access control entries, arranged for decisions: by principal, resource type and pattern.
///
/// The rules are Kafka's (StandardAuthorizer):
///
/// 1. Super users may do everything.
/// 2. An entry that denies the operation outweighs all that allow it.
/// 3. Reading, writing, deleting and altering include describing; altering settings includes describing them.
///    This holds for entries that allow.
/// 4. Without an entry that allows it, an operation is denied; unless no entry is about the resource at all
///    and the policy allows everything then.
///
/// A client with a certificate may also have a `former` principal, see `PrincipalMapping`. Entries and super
/// users count for both alike.
public struct AccessControlList: Sendable {
    /// Which resources an entry is about.
    public typealias Pattern = AccessControlEntry.Pattern

    private struct Subject: Hashable {
        let principal: Principal
        let type: ResourceType

        /// Nearly all principals are of one type.
        func hash(into hasher: inout Hasher) {
            hasher.combine(principal.name)
            hasher.combine(type.rawValue)
        }
    }

    private var rules: [Subject: ResourceTable] = [:]
    /// The entries of all principals together, to find resources that have none.
    private var shared: [ResourceType: ResourceTable] = [:]
    public private(set) var count = 0

    public init() {}

    public init(_ entries: some Sequence<AccessControlEntry>) {
        for entry in entries { insert(entry) }
    }

    // MARK: Changes

    /// Whether an equal entry is in the list.
    public func contains(_ entry: AccessControlEntry) -> Bool {
        let known = rules[Subject(principal: entry.principal, type: entry.pattern.type)]?[entry.pattern]
        return known?.all.contains(AccessRules.Rule(entry)) ?? false
    }

    /// Adds an entry, also if the list has an equal one.
    public mutating func insert(_ entry: AccessControlEntry) {
        let subject = Subject(principal: entry.principal, type: entry.pattern.type)
        rules[subject, default: ResourceTable()].insert(entry)
        shared[entry.pattern.type, default: ResourceTable()].insert(entry)
        count += 1
    }

    /// Removes one entry that is equal, if there is any.
    public mutating func remove(_ entry: AccessControlEntry) {
        guard contains(entry) else { return }
        let subject = Subject(principal: entry.principal, type: entry.pattern.type)
        rules[subject]?.remove(entry)
        if rules[subject]?.isEmpty ?? false { rules[subject] = nil }
        shared[entry.pattern.type]?.remove(entry)
        count -= 1
    }

    // MARK: Decisions

    /// Whether `principal`, connected from `host`, may perform an operation on a resource.
    public func allows(
        _ operation: AccessOperation, on type: ResourceType, _ name: String, to principal: Principal,
        former: Principal? = nil, from host: HostAddress, _ policy: AccessPolicy
    ) -> Bool {
        // Super users are looked for last: most requests are of others, and allowed.
        ordinaryOperations(of: principal, former, from: host, on: type, name, policy).contains(operation)
            || policy.isSuperUser(principal, former: former)
    }

    /// All operations that `principal`, connected from `host`, may perform on a resource.
    public func operations(
        of principal: Principal, former: Principal? = nil, from host: HostAddress, on type: ResourceType,
        _ name: String, _ policy: AccessPolicy
    ) -> AccessOperations {
        policy.isSuperUser(principal, former: former)
            ? .all : ordinaryOperations(of: principal, former, from: host, on: type, name, policy)
    }

    /// The same for principals that are no super users.
    private func ordinaryOperations(
        of principal: Principal, _ former: Principal?, from host: HostAddress, on type: ResourceType,
        _ name: String, _ policy: AccessPolicy
    ) -> AccessOperations {
        var allowed = AccessOperations.none
        var denied = AccessOperations.none
        forEachRules(of: principal, former, on: type, name) { rules in
            let found = rules.sums(from: host)
            allowed.formUnion(found.allowed)
            denied.formUnion(found.denied)
        }
        if allowed == .none, denied == .none, policy.allowsEveryoneWithoutEntries, !hasEntries(type, name) {
            return .all
        }
        return AccessOperations(rawValue: allowed.rawValue & ~denied.rawValue)
    }

    private func forEachRules(
        of principal: Principal, _ former: Principal?, on type: ResourceType, _ name: String,
        _ body: (AccessRules) -> Void
    ) {
        rules[Subject(principal: principal, type: type)]?.forEach(for: name, body)
        if let former { rules[Subject(principal: former, type: type)]?.forEach(for: name, body) }
        if principal != .everyone {
            rules[Subject(principal: .everyone, type: type)]?.forEach(for: name, body)
        }
    }

    private func hasEntries(_ type: ResourceType, _ name: String) -> Bool {
        var isFound = false
        shared[type]?.forEach(for: name) { _ in isFound = true }
        return isFound
    }

    /// Whether a principal may perform an operation on at least one resource of a type, existing or not.
    public func allowsAny(
        _ operation: AccessOperation, _ type: ResourceType, to principal: Principal,
        former: Principal? = nil, from host: HostAddress, _ policy: AccessPolicy
    ) -> Bool {
        if policy.isSuperUser(principal, former: former) { return true }
        if policy.allowsEveryoneWithoutEntries, shared[type]?[Pattern(type, Pattern.wildcard)] == nil {
            return true
        }
        var isAllowed = false
        let subjects: Set = [principal, former ?? principal, .everyone]
        for subject in subjects {
            rules[Subject(principal: subject, type: type)]?.forEachPattern(of: type) { pattern, rules in
                isAllowed =
                    rules.sums(from: host).allowed.contains(operation)
                    && !denies(operation, onAll: pattern, to: subjects, from: host)
                return !isAllowed
            }
            if isAllowed { return true }
        }
        return false
    }

    /// Whether an operation is denied on every resource of a pattern.
    private func denies(
        _ operation: AccessOperation, onAll pattern: Pattern, to subjects: Set<Principal>,
        from host: HostAddress
    ) -> Bool {
        var isDenied = false
        for subject in subjects {
            guard let table = rules[Subject(principal: subject, type: pattern.type)] else { continue }
            func look(_ rules: AccessRules) {
                isDenied = isDenied || rules.sums(from: host).denied.contains(operation)
            }
            if pattern.kind == .prefixed {
                table.forEach(forPrefix: pattern.name, look)
            } else {
                table.forEach(for: pattern.name, look)
            }
        }
        return isDenied
    }

    // MARK: Reasons

    /// The decision about one operation, with the entry that it rests on. `operations` decides the same, and
    /// faster.
    public func decide(
        _ operation: AccessOperation, on type: ResourceType, _ name: String, for principal: Principal,
        from host: HostAddress, _ policy: AccessPolicy
    ) -> AccessDecision {
        if policy.superUsers.contains(principal) { return .superUser }
        var allowing: AccessControlEntry?
        var denying: AccessControlEntry?
        for subject in principal == .everyone ? [principal] : [principal, .everyone] {
            rules[Subject(principal: subject, type: type)]?.forEachPattern(of: type, for: name) {
                pattern, rules in
                for rule in rules.all where rule.host.contains(host) && rule.covers(operation) {
                    let entry = rule.entry(for: subject, on: pattern)
                    if rule.isDenial { denying = denying ?? entry } else { allowing = allowing ?? entry }
                }
            }
        }
        if let entry = denying ?? allowing { return .entry(entry) }
        return policy.allowsEveryoneWithoutEntries && !hasEntries(type, name)
            ? .allowedWithoutEntries : .noEntry
    }
}
