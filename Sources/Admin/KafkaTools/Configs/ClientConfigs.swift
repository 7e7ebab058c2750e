import Base
import DMQClient
import Security

/// `kafka-configs` for users, clients and IP addresses: quotas and SCRAM credentials.
struct ClientConfigs {
    let entities: [ConfigEntity]
    let admin: Admin

    private static let titles: [(QuotaEntity.Kind, String)] = [
        (.user, "user-principal"), (.clientID, "client-id"), (.ip, "ip"),
    ]

    /// The entities that have a name or stand for the defaults.
    private var quotaEntity: QuotaEntity {
        var result = QuotaEntity([:])
        for entity in entities {
            guard let kind = entity.kind.quota, let name = entity.name else { continue }
            result.parts[kind] = name.isEmpty ? .defaults : .named(name)
        }
        return result
    }

    private var hasCredentials: Bool { entities.map(\.kind) == [.users] && entities[0].name != "" }

    private func quotas() async throws -> [QuotaDescription] {
        let kinds = Set(entities.compactMap(\.kind.quota))
        return try await admin.describeQuotas(quotaEntity).filter { Set($0.entity.parts.keys) == kinds }
    }

    func describe() async throws {
        try await ToolOutput.lines(quotas().map(Self.line).sorted())
        guard hasCredentials else { return }
        for user in try await admin.describeUsers(entities[0].name.map { [$0] }) {
            let list = user.credentials.map { "\($0.name)=iterations=\($1)" }.sorted().joined(separator: ", ")
            try ToolOutput.line("SCRAM credential configs for user-principal '\(user.name)' are \(list)")
        }
    }

    private static func line(_ quota: QuotaDescription) -> String {
        let names = titles.compactMap { kind, title -> String? in
            switch quota.entity.parts[kind] {
            case .named(let name): "\(title) '\(name)'"
            case .defaults: "the default \(title)"
            case nil: nil
            }
        }
        let values = quota.values.map { "\($0)=\($1.javaText)" }.sorted()
        return "Quota configs for \(names.joined(separator: ", ")) are \(values.joined(separator: ", "))"
    }

    func alter(_ edits: ConfigEdits) async throws {
        let mechanisms = edits.names.compactMap(ScramMechanism.init(name:))
        if mechanisms.isEmpty { return try await alterQuotas(edits) }
        guard hasCredentials, mechanisms.count == edits.names.count, let user = entities[0].name else {
            throw ToolError.usage("SCRAM credentials need one named user, and a command without quotas")
        }
        let credentials = try edits.added.map { try Self.credential($0.value) }
        for mechanism in mechanisms.dropFirst(credentials.count) {
            try await admin.removeCredential(of: user, mechanism)
        }
        for (mechanism, credential) in zip(mechanisms, credentials) {
            try await admin.setPassword(
                credential.password, of: user, mechanism, iterations: credential.iterations)
        }
    }

    private static func credential(_ text: String) throws -> (password: String, iterations: Int) {
        guard let parts = text.wholeMatch(of: /(?:iterations=(?:-1|(\d+)),)?password=(.+)/) else {
            throw ToolError.usage("write a credential as [password=TEXT] or [iterations=8192,password=TEXT]")
        }
        let range = ScramMechanism.iterations
        let iterations = parts.1.map { Int($0) ?? .max } ?? ScramMechanism.standardIterations
        guard range.contains(iterations) else {
            throw ToolError.usage("SCRAM needs \(range.lowerBound) to \(range.upperBound) iterations")
        }
        return (String(parts.2), iterations)
    }

    private func alterQuotas(_ edits: ConfigEdits) async throws {
        if !edits.deleted.isEmpty { try await edits.checkDeletions(against: quotas().flatMap(\.values.keys)) }
        var changes: [(String, Double?)] = edits.deleted.map { ($0, nil) }
        for (name, text) in edits.added {
            guard let value = Double(text) else { throw ToolError.usage("quota \(name) needs a number") }
            changes.append((name, value))
        }
        try await admin.alterQuotas(of: quotaEntity, Dictionary(changes) { $1 })
    }
}
