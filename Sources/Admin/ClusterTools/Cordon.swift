public import DMQClient

/// Stops the placement of new replicas on brokers, by cordoning all their log directories (KIP-1066).
public enum Cordon {
    private static let setting = "cordoned.log.dirs"
    private static let allDirectories = "*"

    /// Whether a value of a broker's setting cordons the whole broker.
    public static func isSet(by name: String, _ value: String) -> Bool {
        name == setting && value == allDirectories
    }

    /// Cordons a broker. Its existing replicas stay.
    public static func add(_ broker: Int32, _ admin: Admin) async throws(ClientError) {
        try await admin.alterSettings(of: .broker(broker), [(setting, .set(allDirectories))])
    }

    /// Removes a broker's own cordon. It may inherit another: see `remainder`.
    public static func remove(_ broker: Int32, _ admin: Admin) async throws(ClientError) {
        try await admin.alterSettings(of: .broker(broker), [(setting, .delete)])
    }

    /// A cordon that is in effect after `remove`.
    public struct Remainder: Sendable {
        /// False if it names single log directories.
        public let isOfWholeBroker: Bool
        /// Where it comes from, and how to end it.
        public let line: String
    }

    /// Nil if the broker has no cordon at all.
    public static func remainder(at broker: Int32, _ admin: Admin) async throws(ClientError) -> Remainder? {
        let entry = try await admin.describeSettings(of: .broker(broker), names: [setting]).first
        guard let entry, let value = entry.value else { return nil }
        let paths = value.split(separator: ",").map { String($0) }
        if paths.isEmpty { return nil }
        let (origin, remedy): (String, String) =
            switch entry.source {
            case "DYNAMIC_DEFAULT_BROKER_CONFIG":
                ("the default of all brokers", "remove that with dmq config set --broker all \(setting)=")
            case "STATIC_BROKER_CONFIG":
                ("its configuration file", "remove \(setting) there, and restart the broker")
            default: ("its own setting", "dmq broker list shows when the change has arrived")
            }
        let isWhole = paths.contains(allDirectories)
        let fact =
            isWhole
            ? "broker \(broker) is still cordoned by \(origin)"
            : "on broker \(broker), \(origin) still cordons \(value)"
        return Remainder(isOfWholeBroker: isWhole, line: "\(fact); \(remedy)")
    }

    /// The cordoned ones of some brokers. Brokers that are offline or do not respond are missing.
    public static func brokers(among brokers: [ClusterDescription.Broker], _ admin: Admin) async -> Set<Int32>
    {
        await survey(among: brokers, admin).cordoned
    }

    /// As `brokers`, and also those that are online but could not be reached.
    public static func survey(among brokers: [ClusterDescription.Broker], _ admin: Admin) async -> (
        cordoned: Set<Int32>, silent: [Int32]
    ) {
        let online = brokers.filter { !$0.isFenced }.map(\.id)
        let answers = await admin.askEach(online) { (admin, broker) throws(ClientError) in
            try await admin.describeSettings(of: .broker(broker), names: [setting]).first?.value
        }
        var (cordoned, silent): (Set<Int32>, [Int32]) = ([], [])
        for (broker, answer) in answers {
            switch answer {
            case .success(let value): if value == allDirectories { cordoned.insert(broker) }
            case .failure(.link(let error)) where error.isRetriable: silent.append(broker)
            case .failure: break
            }
        }
        return (cordoned, silent)
    }

    /// The brokers that accept new replicas, with their racks; the rack is empty for a broker without one.
    public static func openRacks(_ brokers: [ClusterDescription.Broker], cordoned: Set<Int32>) -> [Int32:
        String]
    {
        let open = brokers.filter { !$0.isFenced && !cordoned.contains($0.id) }
        return Dictionary(open.map { ($0.id, $0.rack ?? "") }, uniquingKeysWith: { first, _ in first })
    }
}
