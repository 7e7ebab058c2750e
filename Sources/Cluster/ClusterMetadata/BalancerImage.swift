// What the balancer must remember across a change of controller. It is stored as ConfigRecords with resource
// type 101, which Kafka does not use, and which earlier dmq releases keep without reading them.
//
//   resourceName  name       value                                   meaning of a null value
//   "cluster"     "paused"   "true"                                  moves may begin
//   "cluster"     "run"      "plain", or "load" with copies for load  the run has ended
//   "drains"      broker ID  "any", or the ID of the replacement     the drain has ended
//   "filling"     broker ID  "true"                                  the broker has its share
//   "relieved"    broker ID  "true"                                  the broker may be filled

internal import Base
internal import KafkaProtocol

/// What operators have asked of the balancer, and the brokers that it is filling.
public struct BalancerImage: Equatable, Sendable {
    /// An operator's request to balance now, until nothing is left to move.
    public enum Run: String, Sendable {
        case plain
        /// Replicas are also copied to even out load.
        case load
    }

    /// An operator's request to take all replicas off a broker.
    public struct Drain: Equatable, Sendable {
        /// The broker that gets the replicas; nil for any.
        public var replacement: Int32?

        public init(replacement: Int32?) { self.replacement = replacement }
    }

    public var isPaused = false
    public var run: Run?
    /// By broker ID.
    public var drains: [Int32: Drain] = [:]
    /// The brokers that are getting their share of replicas.
    public var filling: Set<Int32> = []
    /// The brokers that users have moved replicas off. They may be about to be removed, so they are not
    /// filled.
    public var relieved: Set<Int32> = []

    static let resourceType: Int8 = 101

    public init() {}

    /// Records that this release does not know are skipped.
    mutating func apply(_ record: ConfigRecord) {
        switch (record.resourceName, record.name, Int32(record.name)) {
        case ("cluster", "paused", _): isPaused = record.value != nil
        case ("cluster", "run", _): run = record.value.flatMap { Run(rawValue: $0) }
        case ("drains", _, let id?): drains[id] = record.value.map { Drain(replacement: Int32($0)) }
        case ("filling", _, let id?):
            if record.value == nil { filling.remove(id) } else { filling.insert(id) }
        case ("relieved", _, let id?):
            if record.value == nil { relieved.remove(id) } else { relieved.insert(id) }
        default: break
        }
    }

    /// The records that turn `old` into this image, in a deterministic order.
    public func records(since old: BalancerImage) -> [MetadataRecord] {
        var records: [MetadataRecord] = []
        func add(_ resource: String, _ name: String, _ value: String?) {
            records.append(
                .configuration(
                    ConfigRecord(
                        resourceType: Self.resourceType, resourceName: resource, name: name, value: value)))
        }
        if isPaused != old.isPaused { add("cluster", "paused", isPaused ? "true" : nil) }
        if run != old.run { add("cluster", "run", run?.rawValue) }
        for id in Set(drains.keys).union(old.drains.keys).sorted() where drains[id] != old.drains[id] {
            add("drains", "\(id)", drains[id].map { drain in drain.replacement.map { "\($0)" } ?? "any" })
        }
        for id in filling.symmetricDifference(old.filling).sorted() {
            add("filling", "\(id)", filling.contains(id) ? "true" : nil)
        }
        for id in relieved.symmetricDifference(old.relieved).sorted() {
            add("relieved", "\(id)", relieved.contains(id) ? "true" : nil)
        }
        return records
    }

    /// The image without the brokers that are not registered. A drain onto one of them goes to any broker.
    public func keeping(where isRegistered: (Int32) -> Bool) -> BalancerImage {
        var result = self
        result.drains = drains.filter { isRegistered($0.key) }.mapValues { drain in
            Drain(replacement: drain.replacement.flatMap { isRegistered($0) ? $0 : nil })
        }
        result.filling = filling.filter(isRegistered)
        result.relieved = relieved.filter(isRegistered)
        return result
    }
}
