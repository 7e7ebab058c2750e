internal import ClusterMetadata
internal import Settings

/// Keeps a node that lacks `authorizer.class.name` from serving what its cluster denies. A node whose key is
/// empty runs without an authorizer on purpose.
enum AuthorizerCheck {
    private static let key: String = BrokerSettings.authorizer.name

    /// Why a node without the key must not run; nil if it may.
    /// - Parameter isStarting: false for a node that runs. It stays while others restart with an authorizer.
    static func obstacle(for nodeID: Int32, isStarting: Bool, _ image: MetadataImage) -> String? {
        var reason: String? = image.accessControl.summary.map { "the cluster has \($0)" }
        if reason == nil, isStarting {
            let brokers: [BrokerImage] = [image.brokers[nodeID]].compactMap(\.self) + image.comparedBrokers
            reason = brokers.first { BrokerDefaults.registered($0.features)[key]?.isEmpty == false }.map {
                $0.id == nodeID ? "its last start had an authorizer" : "broker \($0.id) has an authorizer"
            }
        }
        return reason.map {
            "node \(nodeID) lacks \(key), but \($0); set it to \(AuthorizerChoice.standard.rawValue), with "
                + "the cluster's super.users, or, to let every client do everything, start with --set \(key)="
        }
    }

    /// Whether a registration shows that the broker lacks the key.
    static func lacksKey(_ features: [String: ClosedRange<Int16>]) -> Bool {
        BrokerDefaults.registersGuards(features) && BrokerDefaults.registered(features)[key] == nil
    }

    /// Why no ACL can be created: it would stop a running broker. Nil if there is no such broker.
    static func obstacleToEntries(_ image: MetadataImage) -> String? {
        image.brokers.sorted.first { !$0.isFenced && lacksKey($0.features) }.map {
            "broker \($0.id) would not enforce the entry; restart it with \(key) first"
        }
    }
}
