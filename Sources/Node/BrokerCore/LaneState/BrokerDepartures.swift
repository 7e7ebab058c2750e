internal import ClusterMetadata

/// Remembers when brokers were fenced. Metadata responses list such a broker until its session would have
/// expired, as in Kafka, which fences a killed broker only then.
///
/// librdkafka 2.10 and later removes brokers that a response does not list. If the same response names new
/// leaders for the broker's partitions, both can collide, and producers then pause for a second.
package struct BrokerDepartures {
    private var active: Set<Int32> = []
    /// By node ID; in milliseconds of the monotonic clock, which may have begun later.
    private var times: [Int32: Int64] = [:]

    private static func milliseconds(_ nanoseconds: UInt64) -> Int64 { Int64(nanoseconds / 1_000_000) }

    /// Brokers have been registered, fenced, unfenced or unregistered.
    mutating func update(_ brokers: BrokersImage, now: UInt64) {
        for id in active.subtracting(brokers.unfenced.map(\.id)) { times[id] = Self.milliseconds(now) }
        active = Set(brokers.unfenced.map(\.id))
        times = times.filter { !active.contains($0.key) && brokers[$0.key] != nil }
    }

    /// Takes the departures from before this node's start, so that it lists the same brokers as the others.
    /// - Parameter fencedMilliseconds: for how long each broker has been fenced.
    mutating func recall(_ fencedMilliseconds: [Int32: Int64], now: UInt64) {
        for (id, age) in fencedMilliseconds { times[id] = Self.milliseconds(now) - age }
    }

    /// Whether Metadata responses of node `nodeID` list a broker.
    ///
    /// A node always lists itself, also while it is fenced: it can be reached, as its response shows. When a
    /// whole cluster starts, a response without any broker would leave clients without one to ask again.
    package func lists(
        _ id: Int32, isFenced: Bool, nodeID: Int32, sessionMilliseconds: Int, now: UInt64
    ) -> Bool {
        !isFenced || id == nodeID || isRecent(id, sessionMilliseconds: sessionMilliseconds, now: now)
    }

    /// Whether a fenced broker was active less than a session ago.
    func isRecent(_ id: Int32, sessionMilliseconds: Int, now: UInt64) -> Bool {
        guard let time = times[id] else { return false }
        return Self.milliseconds(now) - time < sessionMilliseconds
    }
}
