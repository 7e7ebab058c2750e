internal import Base
public import KafkaProtocol
public import RecordFormat
public import Security

/// The access control entries of the cluster (ACLs).
public struct AccessControlImage: Equatable, Sendable {
    /// The ACL records by ID. Includes records that a newer release wrote and this release cannot interpret.
    private var records = ShardedTable<UniqueID, AccessControlEntryRecord>()
    /// The IDs by the hash of their resource's name.
    private var named = ShardedTable<Int, Set<UniqueID>>()
    /// The parsed entries, which the authorizer uses to decide about requests.
    public private(set) var list = AccessControlList()

    public var isEmpty: Bool { records.isEmpty }
    public var count: Int { records.count }

    /// Compares only the records, because `list` is derived from them.
    public static func == (left: AccessControlImage, right: AccessControlImage) -> Bool {
        left.records == right.records
    }

    /// The number of entries as text, such as "3 access control entries"; nil if there are none. Used in the
    /// warning that ACLs exist but are not enforced.
    public var summary: String? {
        isEmpty ? nil : count == 1 ? "1 access control entry" : "\(count) access control entries"
    }

    /// Whether an access control entry with this ID exists.
    public func contains(_ id: UniqueID) -> Bool { records[id] != nil }

    mutating func set(_ record: AccessControlEntryRecord) {
        remove(record.id)
        records.update(record.id) { $0 = record }
        named.update(record.resourceName.hashValue) { if $0?.insert(record.id) == nil { $0 = [record.id] } }
        // Skip an entry with an unknown type, operation or permission: it matches no request of this release.
        if let entry = AccessControlEntry(record) { list.insert(entry) }
    }

    mutating func remove(_ id: UniqueID) {
        guard let record = records[id] else { return }
        records.update(id) { $0 = nil }
        named.update(record.resourceName.hashValue) { ids in
            ids?.remove(id)
            if ids?.isEmpty == true { ids = nil }
        }
        if let entry = AccessControlEntry(record) { list.remove(entry) }
    }

    /// The entries that match `filter`, sorted by resource in a deterministic order.
    public func matching(_ filter: AccessControlFilter) -> [AccessControlEntryRecord] {
        let found = ids(namedBy: filter).map { entries($0).filter(filter.accepts) }
        return (found ?? records.values.filter(filter.accepts)).sorted { $0.order < $1.order }
    }

    /// Nil if the filter may select resources of any name.
    private func ids(namedBy filter: AccessControlFilter) -> Set<UniqueID>? {
        filter.exactName.map { named[$0.hashValue] ?? [] }
    }

    private func entries(_ ids: Set<UniqueID>) -> [AccessControlEntryRecord] {
        ids.compactMap { records[$0] }
    }

    /// Returns a function that equals `matching` for these filters. At most one scan finds the candidates of
    /// all filters that name a resource or a principal.
    public func matcher(for filters: [AccessControlFilter]) -> (AccessControlFilter) ->
        [AccessControlEntryRecord]
    {
        if filters.count < 2 { return matching }
        let candidates = candidates(for: filters)
        return { filter in
            candidates(filter)?.filter(filter.accepts).sorted { $0.order < $1.order } ?? matching(filter)
        }
    }

    /// The returned function gives nil for a filter that may select any entry.
    func candidates(for filters: [AccessControlFilter]) -> (AccessControlFilter) ->
        [AccessControlEntryRecord]?
    {
        var byPrincipal: NameDictionary<[AccessControlEntryRecord]> = [:]
        // Many users may share a resource, such as the cluster.
        let fairCount = max(count / max(filters.count, 1), 1)
        for filter in filters where ids(namedBy: filter)?.count ?? .max > fairCount {
            if let principal = filter.principal { byPrincipal[principal] = [] }
        }
        if !byPrincipal.isEmpty {
            for record in records.values { byPrincipal[record.principal]?.append(record) }
        }
        return { filter in
            let owned = filter.principal.flatMap { byPrincipal[$0] }
            guard let ids = ids(namedBy: filter), ids.count < owned?.count ?? .max else { return owned }
            return entries(ids)
        }
    }

    /// The entries that a mirror has created, sorted by ID; see `MirrorImage.ruleMark`.
    public func records(markedWith mark: UInt64) -> [AccessControlEntryRecord] {
        records.values.filter { $0.id.high == mark }.sorted { $0.id < $1.id }
    }

    /// Appends the records that recreate these ACLs, sorted by ID, for a snapshot.
    func appendRecords(to all: inout [MetadataRecord]) {
        all += records.values.sorted { $0.id < $1.id }.map { .accessControlEntry($0) }
    }
}

extension AccessControlEntryRecord {
    fileprivate var order: (Int8, String, Int8, String, Int8, UniqueID) {
        (resourceType, resourceName, patternType, principal, operation, id)
    }
}

extension AccessControlEntry {
    /// Parses an ACL record. Returns nil if it has values that this release does not know.
    public init?(_ record: AccessControlEntryRecord) {
        self.init(
            resourceType: record.resourceType, resourceName: record.resourceName,
            patternType: record.patternType, principal: record.principal, host: record.host,
            operation: record.operation, permissionType: record.permissionType)
    }

    /// Returns the metadata record that creates this entry with the given ID.
    public func record(id: UniqueID) -> AccessControlEntryRecord {
        AccessControlEntryRecord(
            id: id, resourceType: pattern.type.rawValue, resourceName: pattern.name,
            patternType: pattern.kind.rawValue, principal: "\(principal)", host: host.text,
            operation: operationCode, permissionType: permissionCode)
    }
}
