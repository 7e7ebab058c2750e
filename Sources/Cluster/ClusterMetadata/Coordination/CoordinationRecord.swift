// Storage format of the sessions, leases and keys that dmq offers to applications. They are stored in the
// metadata log as ConfigRecords with resource type 100, which Kafka does not use. Kafka's tools print these
// records, and Kafka's brokers ignore them. The fields of the ConfigRecord are:
//
//   resourceName   name         value                         meaning of a null value
//   "sessions"     session ID   <time-out in ms> <name>       the session has ended
//   "leases"       lease name   <fencing token> <session ID>  the lease is released
//   "keys"         key name     <version> <session> <value>   the key is deleted
//
// All text is UTF-8. The parts of a value are separated by one space, and the last part may contain spaces. A
// key's <session> is a session ID, or "-" if it has none. The end of a session also removes the session's
// leases and keys.
//
// A fencing token or key version is the log offset of the record that assigned it. The value repeats this
// number, because records get different offsets in a snapshot. The CRC of the batch covers the record.

internal import KafkaProtocol
internal import RecordFormat

/// A metadata record that creates, changes or removes a session, a lease or a key.
public enum CoordinationRecord: Equatable, Sendable {
    case session(SessionID, SessionImage)
    /// Ends a session, and removes its leases and the keys that are bound to it.
    case sessionEnd(SessionID)
    case lease(String, LeaseImage)
    case leaseEnd(String)
    case key(String, KeyImage)
    case keyEnd(String)

    /// The resource type of the ConfigRecords that store sessions, leases and keys. Kafka's own resource
    /// types are powers of two, so Kafka will not use 100.
    static let resourceType: Int8 = 100

    private enum Resource: String {
        case sessions, leases, keys
    }

    init(_ record: ConfigRecord) throws(MetadataImageError) {
        let words = record.value.map {
            $0.split(separator: " ", maxSplits: 2, omittingEmptySubsequences: false)
        }
        switch (Resource(rawValue: record.resourceName), words) {
        case (.sessions, nil):
            guard let id = SessionID(record.name) else { throw .malformedCoordination(record.name) }
            self = .sessionEnd(id)
        case (.sessions, let words?):
            guard let id = SessionID(record.name), let timeout = Int64(words[0]), words.count >= 2 else {
                throw .malformedCoordination(record.name)
            }
            let name = words.dropFirst().joined(separator: " ")
            self = .session(id, SessionImage(timeoutMilliseconds: timeout, name: name))
        case (.leases, nil): self = .leaseEnd(record.name)
        case (.leases, let words?):
            guard words.count == 2, let token = Int64(words[0]), let session = SessionID(words[1]) else {
                throw .malformedCoordination(record.name)
            }
            self = .lease(record.name, LeaseImage(session: session, token: token))
        case (.keys, nil): self = .keyEnd(record.name)
        case (.keys, let words?):
            guard words.count == 3, let version = Int64(words[0]) else {
                throw .malformedCoordination(record.name)
            }
            let session = SessionID(words[1])
            if session == nil && words[1] != Self.noSession { throw .malformedCoordination(record.name) }
            self = .key(record.name, KeyImage(value: String(words[2]), version: version, session: session))
        case (nil, _): throw .malformedCoordination("\(record.resourceName) \(record.name)")
        }
    }

    private static let noSession = "-"

    /// The ConfigRecord that stores this change in the metadata log.
    public var record: MetadataRecord {
        switch self {
        case .session(let id, let session):
            Self.record(.sessions, "\(id)", "\(session.timeoutMilliseconds) \(session.name)")
        case .sessionEnd(let id): Self.record(.sessions, "\(id)", nil)
        case .lease(let name, let lease): Self.record(.leases, name, "\(lease.token) \(lease.session)")
        case .leaseEnd(let name): Self.record(.leases, name, nil)
        case .key(let name, let key):
            Self.record(
                .keys, name,
                "\(key.version) \(key.session.map { "\($0)" } ?? Self.noSession) \(key.value)")
        case .keyEnd(let name): Self.record(.keys, name, nil)
        }
    }

    private static func record(_ resource: Resource, _ name: String, _ value: String?) -> MetadataRecord {
        .configuration(
            ConfigRecord(
                resourceType: resourceType, resourceName: resource.rawValue, name: name, value: value))
    }
}
