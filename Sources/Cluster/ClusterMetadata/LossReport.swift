// The report of a loss is a set-aside folder, and the metadata note where it lies (decision 0060). The note
// is a ConfigRecord with resource type 116, which Kafka does not use, and which earlier dmq releases keep
// without reading it.
//
//   resourceName   name                                              value
//   node ID        DIRECTORY-ID/TOPIC-ID/TOPIC/PARTITION/FOLDER-ID   "open"

internal import Base
internal import KafkaProtocol
public import RecordFormat

/// The note that a log directory has a report of lost records, which no operator has accepted yet.
public struct LossReport: Hashable, Sendable {
    public let nodeID: Int32
    public let directoryID: DirectoryID
    /// `none` for a report that belongs to no topic, such as that of a journal.
    public let topicID: TopicID
    public let partition: TopicPartition
    /// Tells the report's folder from the others of its log directory.
    public let folderID: UniqueID

    /// Nodes that make notes and take reports over register with this feature.
    public static let feature = "dmq.loss.notes"
    fileprivate static let resourceType: Int8 = 116

    public init(
        nodeID: Int32, directoryID: DirectoryID, topicID: TopicID, partition: TopicPartition,
        folderID: UniqueID
    ) {
        (self.nodeID, self.directoryID, self.folderID) = (nodeID, directoryID, folderID)
        (self.topicID, self.partition) = (topicID, partition)
    }

    fileprivate init?(nodeID: Int32, name: String) {
        let parts = name.utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }
        guard parts.count == 5, let directoryID = DirectoryID(parts[0]), let topicID = TopicID(parts[1]),
            let number = Int32(parts[3]), let folderID = UniqueID(parts[4])
        else { return nil }
        self.init(
            nodeID: nodeID, directoryID: directoryID, topicID: topicID,
            partition: TopicPartition(topic: parts[2], partition: number), folderID: folderID)
    }

    /// Tells the report from the others of its broker.
    public var name: String {
        "\(directoryID)/\(topicID)/\(partition.topic)/\(partition.partition)/\(folderID)"
    }

    /// The record that makes the note, or removes it.
    public func record(isOpen: Bool) -> MetadataRecord {
        .configuration(
            ConfigRecord(
                resourceType: Self.resourceType, resourceName: String(nodeID), name: name,
                value: isOpen ? "open" : nil))
    }
}

extension MetadataImage {
    /// The brokers with open reports, in ascending order. They need not be registered any more.
    public var lossReporters: [Int32] {
        configurations.foreignNames(ofType: LossReport.resourceType).compactMap { Int32($0) }.sorted()
    }

    /// The open reports of a broker, in a deterministic order.
    public func lossReports(of nodeID: Int32) -> [LossReport] {
        lossNotes(of: nodeID).keys.sorted().compactMap { LossReport(nodeID: nodeID, name: $0) }
    }

    /// Whether the metadata have this note.
    public func isOpen(_ report: LossReport) -> Bool { lossNotes(of: report.nodeID)[report.name] != nil }

    private func lossNotes(of nodeID: Int32) -> [String: String] {
        configurations.foreignValues(ofType: LossReport.resourceType, named: String(nodeID))
    }
}
