internal import Base
internal import BrokerCoordinators
internal import BrokerCore
internal import ClusterRules
internal import RecordFormat

/// How far a group is behind in the partitions of a topic.
public struct ConsumerLag: Sendable, Equatable {
    public let group: String
    public let topic: String
    /// Records that the group has not read, of all partitions.
    public internal(set) var recordCount: Int64 = 0
    /// The age of the oldest record that the group has not read; 0 if it has read all.
    public internal(set) var milliseconds: Int64 = 0

    mutating func merge(_ recordCount: Int64, _ milliseconds: Int64) {
        self.recordCount = self.recordCount.addingSaturated(recordCount)
        self.milliseconds = max(self.milliseconds, milliseconds)
    }
}

/// The lags of the groups whose coordinator is this node.
public struct ConsumerLags: Sendable {
    /// By group and topic.
    public private(set) var lags: [ConsumerLag] = []
    /// Partitions with committed offsets whose leaders have not said how much there is to read.
    public private(set) var unknownPartitionCount = 0

    /// Pairs of groups and topics with metrics of their own. The lags of all others are added up.
    public static let limit = 2_000

    private struct Place: Hashable {
        let group: String
        let topic: String
    }

    init() {}

    init(_ positions: some Sequence<GroupPosition>, now: Timestamp) {
        var found: [Place: ConsumerLag] = [:]
        for position in positions {
            guard let unread = position.unread else {
                unknownPartitionCount += 1
                continue
            }
            let place = Place(group: position.group, topic: position.partition.topic)
            let age = GroupLag.milliseconds(
                recordCount: unread.count, next: unread.first?.timestamp, now: now)
            found[place, default: ConsumerLag(group: place.group, topic: place.topic)].merge(
                unread.count, age ?? 0)
        }
        lags = Array(found.values)
        // Always the same ones, so that no line ends while its group goes on.
        if lags.count > Self.limit { sumUpOthers() }
    }

    private mutating func sumUpOthers() {
        lags.sort { ($0.group, $0.topic) < ($1.group, $1.topic) }
        var rest = ConsumerLag(group: TopicNumbers.nameOfOthers, topic: TopicNumbers.nameOfOthers)
        for lag in lags[Self.limit...] { rest.merge(lag.recordCount, lag.milliseconds) }
        lags.removeLast(lags.count - Self.limit)
        lags.append(rest)
    }
}
