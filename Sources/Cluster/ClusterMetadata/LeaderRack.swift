internal import Base

/// The rack that a topic prefers for its leaders.
///
/// The preferred leader of a partition is its first replica, with or without a rack. The controller puts a
/// replica of the rack there, so tools that know only Kafka's metadata agree with it.
public struct LeaderRack: Hashable, Sendable {
    static let setting = "dmq.leader.rack"

    public let name: String

    /// Nil for a value that is missing or blank.
    init?(stored: String?) {
        name = trimmingAsInJava(stored ?? "")
        if name.isEmpty { return nil }
    }

    /// Nil if a topic with these settings prefers no rack.
    public init?(_ settings: [String: String]) { self.init(stored: settings[Self.setting]) }

    /// Whether a broker is registered in this rack.
    public func contains(_ brokerID: Int32, _ image: MetadataImage) -> Bool {
        image.brokers[brokerID]?.rack.map { $0 == name } ?? false
    }
}
