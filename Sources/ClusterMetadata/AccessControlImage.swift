internal import Base
public import KafkaProtocol
public import RecordFormat
public import Security

/// The access control entries of the cluster (ACLs).
public struct AccessControlImage: Equatable, Sendable {
    /// As they are in the log, entries of newer releases included.
    private var records: [UniqueID: AccessControlEntryRecord] = [:]
    /// The entries for decisions.
    public private(set) var list = AccessControlList()

    public var isEmpty: Bool { records.isEmpty }
    public var count: Int { records.count }

    /// The list follows from the records.
    public static func == (left: AccessControlImage, right: AccessControlImage) -> Bool {
        left.records == right.records
    }

    /// Counts the entries for the warning that they are not enforced; nil if there are none.
    public var summary: String? {
        isEmpty ? nil : count == 1 ? "1 access control entry" : "\(count) access control entries"
    }

    /// Whether an entry has this ID.
    public func contains(_ id: UniqueID) -> Bool { records[id] != nil }

    mutating func set(_ record: AccessControlEntryRecord) {
        remove(record.id)
        records[record.id] = record
        // An entry with an unknown type, operation or permission applies to no request that this release has.
        if let entry = AccessControlEntry(record) { list.insert(entry) }
    }

    mutating func remove(_ id: UniqueID) {
        guard let record = records.removeValue(forKey: id) else { return }
        if let entry = AccessControlEntry(record) { list.remove(entry) }
    }

    /// The entries that a filter selects, by resource, in a fixed order.
    public func matching(_ filter: AccessControlFilter) -> [AccessControlEntryRecord] {
        records.values.filter(filter.accepts).sorted { $0.order < $1.order }
    }

    /// The records that make this image, in a fixed order.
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
    /// Nil for a record that this release does not understand.
    public init?(_ record: AccessControlEntryRecord) {
        self.init(
            resourceType: record.resourceType, resourceName: record.resourceName,
            patternType: record.patternType, principal: record.principal, host: record.host,
            operation: record.operation, permissionType: record.permissionType)
    }

    /// - Parameter id: of the new record.
    public func record(id: UniqueID) -> AccessControlEntryRecord {
        AccessControlEntryRecord(
            id: id, resourceType: pattern.type.rawValue, resourceName: pattern.name,
            patternType: pattern.kind.rawValue, principal: "\(principal)", host: host.text,
            operation: operationCode, permissionType: permissionCode)
    }
}
