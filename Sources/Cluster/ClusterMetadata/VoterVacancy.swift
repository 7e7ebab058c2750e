// A node that is to become a voter: it was removed for its new disk, or a quorum of one grows. Stored in
// the metadata log as a ConfigRecord with resource type 102, which Kafka ignores:
//
//   resourceName   name      value                                    meaning of a null value
//   "vacancies"    node ID   the number of voters before the removal  the node is not to be added
//   "quorum"       "shrunk"  "true": an operator has left one voter

internal import Base
internal import KafkaProtocol

/// The place of a voter between the removal of its old disk and the addition of its new one.
public struct VoterVacancy: Hashable, Sendable {
    public let nodeID: Int32
    /// The number of voters with this one. If the quorum has that many again, the place is taken.
    public let voterCount: Int

    static let resourceType: Int8 = 102
    fileprivate static let resourceName = "vacancies"

    public init(nodeID: Int32, voterCount: Int) {
        self.nodeID = nodeID
        self.voterCount = voterCount
    }

    /// The record that stores the vacancy.
    public var record: MetadataRecord { Self.record(nodeID, String(voterCount)) }

    /// The record that ends the vacancy of a node, if it has one.
    public static func end(of nodeID: Int32) -> MetadataRecord { record(nodeID, nil) }

    /// The record that sets `MetadataImage.hasShrunkToOneVoter`.
    public static var shrinkingToOneVoter: MetadataRecord {
        .configuration(
            ConfigRecord(resourceType: resourceType, resourceName: "quorum", name: "shrunk", value: "true"))
    }

    private static func record(_ nodeID: Int32, _ value: String?) -> MetadataRecord {
        .configuration(
            ConfigRecord(
                resourceType: resourceType, resourceName: resourceName, name: String(nodeID), value: value))
    }
}

extension MetadataImage {
    /// Whether an operator has ever removed all voters but one. The quorum then never grows by itself.
    public var hasShrunkToOneVoter: Bool {
        configurations.foreignValues(ofType: VoterVacancy.resourceType, named: "quorum")["shrunk"] != nil
    }

    /// The voters that are to be added again, sorted by node ID.
    public var voterVacancies: [VoterVacancy] {
        configurations.foreignValues(ofType: VoterVacancy.resourceType, named: VoterVacancy.resourceName)
            .compactMap { name, value -> VoterVacancy? in
                guard let nodeID = Int32(name), let count = Int(value) else { return nil }
                return VoterVacancy(nodeID: nodeID, voterCount: count)
            }.sorted { $0.nodeID < $1.nodeID }
    }
}
