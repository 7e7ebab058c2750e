internal import SystemIO

/// The entries of one principal and pattern.
struct AccessRules: Sendable {
    /// The part of an entry that is not the same for all entries of its principal and pattern.
    struct Rule: Equatable, Sendable {
        let host: HostPattern
        let operation: AccessOperation?
        let isDenial: Bool

        init(_ entry: AccessControlEntry) {
            host = entry.host
            operation = entry.operation
            isDenial = entry.isDenial
        }

        func covers(_ other: AccessOperation) -> Bool {
            (isDenial ? AccessOperations.denied(by: operation) : .allowed(by: operation)).contains(other)
        }

        func entry(for principal: Principal, on pattern: AccessControlEntry.Pattern) -> AccessControlEntry {
            AccessControlEntry(principal, from: host, isDenial: isDenial, operation, on: pattern)
        }
    }

    private(set) var all: [Rule] = []
    /// What the entries for any host allow and deny together.
    private var allowed = AccessOperations.none
    private var denied = AccessOperations.none
    private var hasHosts = false

    init(_ rules: [Rule] = []) {
        for rule in rules { insert(rule) }
    }

    mutating func insert(_ rule: Rule) {
        all.append(rule)
        if rule.host == .any {
            add(rule)
        } else {
            hasHosts = true
        }
    }

    mutating func remove(_ rule: Rule) {
        guard let place = all.firstIndex(of: rule) else { return }
        all.remove(at: place)
        self = AccessRules(all)
    }

    private mutating func add(_ rule: Rule) {
        if rule.isDenial {
            denied.formUnion(.denied(by: rule.operation))
        } else {
            allowed.formUnion(.allowed(by: rule.operation))
        }
    }

    /// What the entries for a host allow and deny together.
    func sums(from host: HostAddress) -> (allowed: AccessOperations, denied: AccessOperations) {
        if !hasHosts { return (allowed, denied) }
        var sums = self
        for rule in all where rule.host != .any && rule.host.contains(host) { sums.add(rule) }
        return (sums.allowed, sums.denied)
    }
}
