import DMQClient

/// What `kafka-configs` describes or changes. A quota may concern two entities, a user and a client.
struct ConfigEntity {
    /// The values of `--entity-type`.
    enum Kind: String, CaseIterable {
        case topics, clients, users, brokers, ips, groups
        case brokerLoggers = "broker-loggers"
        case clientMetrics = "client-metrics"

        var singular: String { String(rawValue.dropLast()) }
        /// The option that gives type and name at once.
        var option: String { self == .clientMetrics ? rawValue : singular }
        var defaultsOption: String? { quota != nil || self == .brokers ? singular + "-defaults" : nil }

        var quota: QuotaEntity.Kind? {
            switch self {
            case .users: .user
            case .clients: .clientID
            case .ips: .ip
            default: nil
            }
        }
    }

    let kind: Kind
    /// Empty for the defaults; nil for all entities of the kind.
    let name: String?

    /// One entity, or a user and a client.
    static func chosen(_ arguments: ToolArguments) throws -> [ConfigEntity] {
        var entities = try Kind.allCases.compactMap { kind in
            try arguments.text(kind.option).map { ConfigEntity(kind: kind, name: $0) }
        }
        entities += Kind.allCases.filter { $0.defaultsOption.map(arguments.has) == true }.map {
            ConfigEntity(kind: $0, name: "")
        }
        let types = arguments.texts("entity-type")
        var names = arguments.options.filter { ["entity-name", "entity-default"].contains($0.name) }.map {
            $0.value ?? ""
        }[...]
        guard entities.isEmpty != types.isEmpty, names.count <= types.count else {
            throw ToolError.usage("give either --entity-type with one name, or an option such as --topic")
        }
        for type in types {
            guard let kind = Kind(rawValue: type) else {
                throw ToolError.usage(
                    "--entity-type takes " + Kind.allCases.map(\.rawValue).joined(separator: ", "))
            }
            entities.append(ConfigEntity(kind: kind, name: names.popFirst()))
        }
        let kinds = entities.map(\.kind)
        guard kinds.count == 1 || kinds == [.users, .clients] || kinds == [.clients, .users] else {
            throw ToolError.usage("only the entity types users and clients can be combined")
        }
        if entities[0].name == "", kinds[0].defaultsOption == nil {
            throw ToolError.usage("\(kinds[0].rawValue) have no default entity")
        }
        return entities
    }
}
