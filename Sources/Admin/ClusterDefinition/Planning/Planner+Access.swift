internal import Base
internal import ClusterTools
internal import DMQClient
internal import Security

/// Users, ACLs and quotas.
extension Planner {
    mutating func planAccess() {
        let found = NameDictionary(state.users.map { ($0.name, $0) }) { first, _ in first }
        for user in file.users { planUser(user, found[user.name]?.credentials ?? [:]) }
        if file.accessSections.contains(.users) {
            let listed = NameSet(file.users.map(\.name))
            for user in state.users where !listed.contains(user.name) { planUnlistedUser(user) }
        }
        planEntries()
        planQuotas()
    }

    private mutating func planUnlistedUser(_ user: UserDescription) {
        let name = user.name
        guard prunes(user: name, "credentials") else {
            guard file.completeUsers.contains(name) else { return }
            return keep("user \(name) keeps a password that the file does not have", isDifference: true)
        }
        guard let superUsers = state.superUsers else {
            return plan.differences.append(
                "user \(name) stays, because the brokers hide super.users; dmq user remove deletes the user")
        }
        if superUsers.contains(name) {
            plan.notes.append("user \(name) stays, because it is in super.users")
        } else {
            plan.deletedUsers.append(user)
        }
    }

    /// The caller's own things stay: without them, the next run could not repair anything.
    private mutating func prunes(user: String, _ things: String) -> Bool {
        guard options.prunes(user: user), !file.unmanagedUsers.contains(user) else { return false }
        guard user == options.caller else { return true }
        let note = "the \(things) of \(user) stay, because you are this user"
        if !plan.notes.contains(note) { plan.notes.append(note) }
        return false
    }

    private mutating func planUser(_ user: UserDefinition, _ present: [ScramMechanism: Int]) {
        if options.onlyCreates, !present.isEmpty { return }
        var reasons = user.mechanisms.compactMap { mechanism -> String? in
            guard let count = present[mechanism] else { return mechanism.name }
            guard let wanted = user.iterations, wanted != count else { return nil }
            return "iterations of \(mechanism.name) \(count) -> \(wanted)"
        }
        let check = secrets.checks[user.name]
        if !present.isEmpty, options.resetsSecrets || check?.isRight == false { reasons.append("password") }
        let others = ScramMechanism.allCases.filter { present[$0] != nil && !user.mechanisms.contains($0) }
        let removed = !others.isEmpty && prunes(user: user.name, "credentials") ? others : []
        if removed.isEmpty, !others.isEmpty {
            keep(
                "user \(user.name) keeps a password for \(others.map(\.name).joined(separator: ", "))",
                isDifference: file.completeUsers.contains(user.name))
        }
        var credentials: [(mechanism: ScramMechanism, iterations: Int)] = []
        let password = secrets.passwords[user.name]
        if !reasons.isEmpty {
            if password == nil {
                let text = "user \(user.name) has no password: \(user.password.absence)"
                guard options.isDryRun else { return refuse(user.origin, text) }
                plan.notes.append(text)
            }
            // An old password must not stay valid for a mechanism that the file leaves out. The mechanism
            // that has shown a wrong password comes last, so that the next run sees an interrupted change.
            var all = user.mechanisms + others.filter { !removed.contains($0) }
            func rank(_ mechanism: ScramMechanism) -> Int {
                if check?.isRight == false { return mechanism == check?.mechanism ? 1 : 0 }
                return present[mechanism].map { $0 == user.iterations ?? $0 ? 1 : 0 } ?? 0
            }
            all.sort { rank($0) < rank($1) }
            credentials = all.map {
                ($0, user.iterations ?? present[$0] ?? ScramMechanism.standardIterations)
            }
        } else if password == nil {
            plan.notes.append("the password of \(user.name) is not compared: \(user.password.absence)")
        } else if check == nil {
            plan.notes.append(
                "the password of \(user.name) cannot be compared on this listener; --reset-passwords sets it")
        }
        reasons += removed.map { "without \($0.name)" }
        if reasons.isEmpty { return }
        plan.users.append(
            Plan.UserChange(
                name: user.name, isNew: present.isEmpty, password: password ?? "", credentials: credentials,
                removed: removed, reasons: reasons))
    }

    private mutating func planEntries() {
        guard file.accessSections.contains(.acls) else { return }
        if !state.hasAuthorizer, let first = file.access.first {
            return refuse(
                first.origin, "ACLs would have no effect: the brokers have no authorizer.class.name")
        }
        let (present, listed) = (Set(state.access), Set(file.access.map(\.entry)))
        plan.newAccess = file.access.map(\.entry).filter { !present.contains($0) }
        if options.onlyCreates { return }
        var named = Set(listed.map(\.principal))
        named.formUnion((file.users.map(\.name) + file.completeUsers).map { Principal(name: $0) })
        if options.prunesAll { named.insert(.everyone) }
        let others = state.access.filter { !listed.contains($0) }.map { (entry: $0, text: "\($0)") }
        for (entry, text) in others.sorted(by: { $0.text < $1.text }) {
            let name = entry.principal.name
            if entry.principal != .everyone, prunes(user: name, "ACLs") {
                guard options.caller == nil, entry.pattern.type == .cluster, !entry.isDenial else {
                    plan.deletedAccess.append(entry)
                    continue
                }
                keep(
                    "this ACL stays, because you may depend on it: \(text)",
                    isDifference: named.contains(entry.principal))
            } else if named.contains(entry.principal) {
                plan.differences.append("user \(name) keeps an ACL that the file does not have: \(text)")
            }
        }
    }

    private mutating func planQuotas() {
        guard file.accessSections.contains(.quotas) else { return }
        var present = Dictionary(state.quotas.map { ($0.entity, $0.values) }) { first, _ in first }
        for quota in file.quotas {
            let own = present.removeValue(forKey: quota.entity) ?? [:]
            let name = QuotaText.name(of: quota.entity)
            var values = quota.values.filter { own[$0.name] != $0.value }
                .map { (name: $0.name, old: own[$0.name], new: $0.value) }
            let others = own.keys.filter { key in !quota.values.contains { $0.name == key } }.sorted()
            let removesOthers = !others.isEmpty && prunes(quota.entity)
            if removesOthers {
                values += others.map { ($0, own[$0], nil) }
            } else if !others.isEmpty {
                keep(quotas: others, of: quota.entity)
            }
            if values.isEmpty { continue }
            if options.onlyCreates, !own.isEmpty {
                plan.notes.append("the quotas of \(name) differ from the file, and stay")
                continue
            }
            plan.quotas.append(
                Plan.QuotaChange(
                    entity: quota.entity, values: values, action: own.isEmpty ? .create : .change,
                    origin: quota.origin, prunes: removesOthers))
        }
        for (entity, own) in present.sorted(by: { QuotaText.name(of: $0.key) < QuotaText.name(of: $1.key) }) {
            if prunes(entity) {
                let values: [(String, Double?, Double?)] = own.keys.sorted().map { ($0, own[$0], nil) }
                plan.quotas.append(
                    Plan.QuotaChange(
                        entity: entity, values: values, action: .delete, origin: nil, prunes: true))
            } else if isComplete(entity) {
                keep(quotas: own.keys.sorted(), of: entity)
            }
        }
    }

    private mutating func keep(quotas: [String], of entity: QuotaEntity) {
        keep(
            "\(QuotaText.name(of: entity)) keeps quotas that the file does not have: "
                + quotas.joined(separator: ", "), isDifference: isComplete(entity))
    }

    /// Whether a `KafkaUser` has all quotas of the entity.
    private func isComplete(_ entity: QuotaEntity) -> Bool {
        guard entity.parts.count == 1, case .named(let user)? = entity.parts[.user] else { return false }
        return file.completeUsers.contains(user)
    }

    /// A quota belongs to its user, or else to its client ID. Defaults and addresses have no prefix.
    private mutating func prunes(_ entity: QuotaEntity) -> Bool {
        switch (entity.parts[.user], entity.parts[.clientID]) {
        case (.named(let user)?, _): prunes(user: user, "quotas")
        case (nil, .named(let client)?): options.prunes(client)
        default: options.prunesAll
        }
    }
}
