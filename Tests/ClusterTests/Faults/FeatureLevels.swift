import Base

/// The feature levels of a simulated cluster. Most runs have the defaults and ask for nothing, so that they
/// show what users get.
enum FeatureLevels {
    case defaults
    /// Those of Kafka 3.9, as clusters of earlier releases have them.
    case old
    /// Those of Kafka 3.9 at first. The operator raises them while clients work.
    case upgraded

    /// - Parameter faults: those that the run must have; nil: any.
    init(drawnFor faults: [ClusterFault]?, _ random: inout SeededGenerator) {
        switch random.next() % 8 {
        case 0 where (faults ?? []).allSatisfy(Self.old.tolerates): self = .old
        case 0, 1: self = .upgraded
        default: self = .defaults
        }
    }

    var settings: [String: String] { self == .defaults ? [:] : ["dmq.new.cluster.features": "kafka-3.9"] }

    /// Without eligible leader replicas a partition may depend on a single disk.
    func tolerates(_ fault: ClusterFault) -> Bool {
        self != .old || ![.wipe, .loseWrite, .flipBits, .shortenLogs].contains(fault)
    }
}
