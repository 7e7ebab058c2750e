// A deleted topic that can be brought back stays in the metadata, and its replicas keep running. Only clients
// no longer see it (decision 0090). The mark is a ConfigRecord with resource type 115, which Kafka does not
// use, and which earlier dmq releases keep without reading it.
//
//   resourceName   name      value
//   topic ID       "grace"   START,END,BROKER_EPOCH; the times are milliseconds since the Unix epoch

internal import Base
internal import KafkaProtocol
public import RecordFormat

/// The time in which a deleted topic can be brought back.
public struct GracePeriod: Equatable, Sendable {
    public let start: Timestamp
    public let end: Timestamp
    /// All brokers that have registered up to this epoch hide the topic. Controllers raise it with each
    /// registration, but Kafka's do not.
    public var brokerEpoch: Int64

    /// Brokers that hide deleted topics register with this feature, which others store without knowing it.
    public static let feature = "dmq.undelete"
    static let resourceType: Int8 = 115
    static let key = "grace"

    public init(from start: Timestamp, milliseconds: Int64, brokerEpoch: Int64) {
        self.brokerEpoch = brokerEpoch
        (self.start, end) = (start, Timestamp(start.rawValue.addingSaturated(milliseconds)))
    }

    init?(stored: String?) {
        let numbers = (stored ?? "").split(separator: ",").map { Int64($0) }
        guard numbers.count >= 3, let start = numbers[0], let end = numbers[1], let epoch = numbers[2] else {
            return nil
        }
        (self.start, self.end, brokerEpoch) = (Timestamp(start), Timestamp(end), epoch)
    }

    /// The record that marks a topic as deleted, or with nil brings it back.
    public static func record(_ period: GracePeriod?, of topic: TopicID) -> MetadataRecord {
        .configuration(
            ConfigRecord(
                resourceType: resourceType, resourceName: topic.description, name: key,
                value: period.map { "\($0.start.rawValue),\($0.end.rawValue),\($0.brokerEpoch)" }))
    }
}

extension TopicsImage {
    /// Whether the topic is deleted, but can be brought back.
    public func isDeleted(_ name: String) -> Bool {
        !gracePeriods.isEmpty && id(named: name).flatMap { gracePeriods[$0] } != nil
    }

    /// The topic as clients see it: nil if it is deleted.
    public subscript(visible name: String) -> TopicImage? { id(named: name).flatMap { self[visible: $0] } }

    public subscript(visible id: TopicID) -> TopicImage? { gracePeriods[id] == nil ? self[id] : nil }

    /// The topics that clients see, sorted by name.
    public var visibleByName: [TopicImage] { sortedByName.filter { gracePeriods[$0.id] == nil } }

    /// The topics that can be brought back, in the order of their deletions.
    public var deleted: [(topic: TopicImage, period: GracePeriod)] {
        gracePeriods.sorted { ($0.value.start.rawValue, $0.key) < ($1.value.start.rawValue, $1.key) }
            .compactMap { id, period in self[id].map { ($0, period) } }
    }
}

extension BrokersImage {
    /// The broker epoch of the latest registration; -1 without one.
    public var latestEpoch: Int64 { sorted.map(\.epoch).max() ?? -1 }

    /// A broker that would go on serving deleted topics.
    public var firstWithoutGracePeriods: Int32? {
        sorted.first { $0.features[GracePeriod.feature] == nil }?.id
    }
}
