/// The kinds of a cluster's state, and the ways of copying it that carry each. The manual has the same table,
/// and a system test compares both with what the commands do.
public struct CarriedState: Sendable {
    /// A way to get state into another cluster.
    public enum Way: String, Sendable {
        case backup = "a backup"
        case bucket = "a restore from the bucket"
        case mirror = "a mirror"
    }

    private let name: String
    private let ways: Set<Way>

    private static let table: [CarriedState] = [
        CarriedState(name: "records of tiered topics", ways: [.backup, .bucket, .mirror]),
        CarriedState(name: "records of other topics", ways: [.backup, .mirror]),
        CarriedState(name: "topic settings", ways: [.backup, .bucket, .mirror]),
        CarriedState(name: "schemas", ways: [.backup, .bucket, .mirror]),
        CarriedState(name: "consumer offsets", ways: [.backup, .bucket, .mirror]),
        CarriedState(name: "consumer group settings", ways: [.backup]),
        CarriedState(name: "queue positions", ways: [.backup, .mirror]),
        CarriedState(name: "queue settings", ways: [.backup, .mirror]),
        CarriedState(name: "acknowledgements behind a queue's oldest job", ways: []),
        CarriedState(name: "dead letters", ways: [.backup, .mirror]),
        CarriedState(name: "ACLs of topics and groups", ways: [.backup, .mirror]),
        CarriedState(name: "ACLs of the cluster", ways: [.backup]),
        CarriedState(name: "broker settings", ways: [.backup]),
        CarriedState(name: "quotas", ways: [.backup]),
        CarriedState(name: "users", ways: []),
        CarriedState(name: "leases", ways: []),
        CarriedState(name: "keys", ways: []),
    ]

    /// The further line of a command that copies chosen topics.
    public static let choiceNote =
        "note: a queue's dead letters follow only if their topic, such as dlq.NAME, is chosen too"

    /// The line that a command prints before it acts.
    public static func leftBehind(by way: Way) -> String {
        let names = table.filter { !$0.ways.contains(way) }.map(\.name)
        return "note: \(way.rawValue) leaves behind: \(names.joined(separator: ", "))"
    }
}
