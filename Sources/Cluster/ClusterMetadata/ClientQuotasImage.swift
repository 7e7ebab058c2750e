internal import Base
public import KafkaProtocol

/// The entity that a quota applies to: a user, a client ID, a user with a client ID, or an IP address. A part
/// whose name is nil is a default: it stands for all names that have no quota of their own.
public struct ClientQuotaEntity: Hashable, Sendable, CustomStringConvertible {
    /// One component of a quota entity: a type and a name.
    public struct Part: Hashable, Sendable {
        /// The component's type: `user`, `client-id` or `ip`.
        public let type: String
        /// The name; nil for the default, which applies to all names without a quota of their own.
        public let name: String?

        public init(type: String, name: String?) {
            self.type = type
            self.name = name
        }
    }

    public static let user = "user"
    public static let clientID = "client-id"
    public static let address = "ip"

    /// The entity's components, sorted by type.
    public let parts: [Part]

    public init(_ parts: [Part]) { self.parts = parts.sorted { $0.type < $1.type } }

    public init(user: String?, clientID: String?) {
        self.init([Part(type: Self.user, name: user), Part(type: Self.clientID, name: clientID)])
    }

    /// Returns the component of this type, or nil if the entity has none.
    public func part(_ type: String) -> Part? { parts.first { $0.type == type } }

    public var description: String {
        parts.map { "\($0.type)=\($0.name ?? "<default>")" }.joined(separator: ",")
    }
}

/// The filter of a DescribeClientQuotas request, which selects quota entities (KIP-546).
public struct ClientQuotaFilter: Hashable, Sendable {
    /// The entity names that a filter component matches.
    public enum Match: Hashable, Sendable {
        case exactly(String)
        /// Matches only the default entity of the type.
        case defaultName
        /// Matches every name, and the default entity.
        case any
    }

    /// A condition on one component of an entity: its type and the names that match.
    public struct Component: Hashable, Sendable {
        public let type: String
        public let match: Match

        public init(type: String, match: Match) {
            self.type = type
            self.match = match
        }
    }

    public var components: [Component]
    /// If true, entities with components of types that the filter does not list are excluded.
    public var isStrict: Bool

    public init(components: [Component], isStrict: Bool) {
        self.components = components
        self.isStrict = isStrict
    }

    func accepts(_ entity: ClientQuotaEntity) -> Bool {
        if isStrict && entity.parts.count != components.count { return false }
        return components.allSatisfy { component in
            guard let part = entity.part(component.type) else { return false }
            switch component.match {
            case .exactly(let name): return part.name == name
            case .defaultName: return part.name == nil
            case .any: return true
            }
        }
    }
}

/// All quotas of clients.
public struct ClientQuotasImage: Equatable, Sendable {
    private var quotas = ShardedTable<ClientQuotaEntity, [String: Double]>()
    /// The number of entities that have a quota, by its key.
    private var entityCounts: [String: Int] = [:]

    /// Creates an image without quotas.
    public init() {}

    public var isEmpty: Bool { quotas.isEmpty }

    /// Whether any entity has a quota with this key.
    public func hasQuota(_ key: String) -> Bool { entityCounts[key] != nil }

    /// The quotas of an entity by their keys, such as `producer_byte_rate`.
    public subscript(entity: ClientQuotaEntity) -> [String: Double] { quotas[entity] ?? [:] }

    /// All entities with their quotas, in no particular order.
    public var all: some Sequence<(key: ClientQuotaEntity, value: [String: Double])> { quotas.entries }

    /// The entities that match `filter`, with their quotas, in a deterministic order.
    public func matching(_ filter: ClientQuotaFilter) -> [(ClientQuotaEntity, [String: Double])] {
        all.filter { filter.accepts($0.key) }.map { ($0.key, $0.value) }
            .sorted { $0.0.description < $1.0.description }
    }

    mutating func set(_ record: ClientQuotaRecord) -> ClientQuotaEntity {
        let entity = ClientQuotaEntity(
            record.entity.map { ClientQuotaEntity.Part(type: $0.entityType, name: $0.entityName) })
        var values: [String: Double] = self[entity]
        let otherCount: Int = entityCounts[record.key, default: 0] - (values[record.key] == nil ? 0 : 1)
        let count: Int = otherCount + (record.remove ? 0 : 1)
        entityCounts[record.key] = count == 0 ? nil : count
        values[record.key] = record.remove ? nil : record.value
        quotas.update(entity) { $0 = values.isEmpty ? nil : values }
        return entity
    }

    /// Appends the records that recreate these quotas, in a deterministic order, for a snapshot.
    func appendRecords(to records: inout [MetadataRecord]) {
        for (entity, values) in all.sorted(by: { $0.key.description < $1.key.description }) {
            for (key, value) in values.sorted(by: { $0.key < $1.key }) {
                records.append(.clientQuota(entity.record(key, value)))
            }
        }
    }
}

extension ClientQuotaEntity {
    /// Returns the record that sets a quota of this entity, or removes it if `value` is nil.
    public func record(_ key: String, _ value: Double?) -> ClientQuotaRecord {
        ClientQuotaRecord(
            entity: parts.map { ClientQuotaRecord.EntityData(entityType: $0.type, entityName: $0.name) },
            key: key, value: value ?? 0, remove: value == nil)
    }
}
