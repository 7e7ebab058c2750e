internal import Base
public import KafkaProtocol
public import RecordFormat

/// A fetch session (KIP-227) with one broker of the source. It is told each change, so a request costs
/// nothing for idle partitions.
public struct SourceSession: Sendable {
    /// What is asked about a partition.
    public struct Entry: Equatable, Sendable {
        public var topicID: TopicID
        public var leaderEpoch: LeaderEpoch
        public var offset: Offset

        public init(topicID: TopicID, leaderEpoch: LeaderEpoch, offset: Offset) {
            self.topicID = topicID
            self.leaderEpoch = leaderEpoch
            self.offset = offset
        }
    }

    private var id: Int32 = 0
    private var epoch: Int32 = 0
    private var told: [TopicPartition: Entry] = [:]
    /// Nil stands for a removal.
    private var changes: [TopicPartition: Entry?] = [:]
    private var names: [TopicID: String] = [:]
    private var fullCount = 0

    /// The least that a request for all partitions asks of each.
    private static let partitionByteCount: Int32 = 1 << 20

    public init() {}

    /// Version 4 is the first with record batches; from 13 on, topics are named by their IDs.
    public var versions: ClosedRange<Int16> { names[TopicID.none] == nil ? 4...16 : 4...12 }

    /// Sets what the next request asks about a partition; nil: nothing.
    public mutating func want(_ entry: Entry?, of partition: TopicPartition) {
        changes.updateValue(entry, forKey: partition)
    }

    /// Whether the response to the last request still applies to a partition.
    public func isCurrent(_ partition: TopicPartition) -> Bool { changes.index(forKey: partition) == nil }

    /// The name of a topic in a response.
    public func name(of topic: FetchResponse.FetchableTopicResponse) -> String {
        topic.topic.isEmpty ? names[topic.topicID] ?? "" : topic.topic
    }

    /// The next request, which reads uncommitted transactions too.
    public mutating func nextRequest(waitMilliseconds: Int32, byteCount: Int32) -> FetchRequest {
        var request = FetchRequest(
            maxWaitMilliseconds: waitMilliseconds, minBytes: 1, maxBytes: byteCount, sessionID: id,
            sessionEpoch: epoch)
        var asked: [TopicPartition] = []
        for (partition, entry) in changes {
            if let entry {
                told[partition] = entry
                asked.append(partition)
            } else if let old = told.removeValue(forKey: partition), epoch > 0 {
                request.forgottenTopicsData.append(
                    .init(topic: partition.topic, topicID: old.topicID, partitions: [partition.partition]))
            }
        }
        changes = [:]
        // Within a session the source lets partitions take turns, so one may fill a response.
        let share = max(
            byteCount / Int32(clamping: epoch > 0 ? 1 : max(told.count, 1)), Self.partitionByteCount)
        for partition in epoch > 0 ? asked.sorted(by: Self.precedes) : allInTurn() {
            guard let entry = told[partition] else { continue }
            if request.topics.last?.topic != partition.topic {
                request.topics.append(.init(topic: partition.topic, topicID: entry.topicID))
                names[entry.topicID] = partition.topic
            }
            request.topics[request.topics.count - 1].partitions.append(
                .init(
                    partition: partition.partition, currentLeaderEpoch: entry.leaderEpoch,
                    fetchOffset: entry.offset,
                    partitionMaxBytes: min(share, byteCount)))
        }
        return request
    }

    /// A source without a free session fills its responses from the front, so each partition gets there.
    private mutating func allInTurn() -> [TopicPartition] {
        let all = told.keys.sorted(by: Self.precedes)
        let first = fullCount % max(all.count, 1)
        fullCount += 1
        return Array(all[first...]) + Array(all[..<first])
    }

    private static func precedes(_ one: TopicPartition, _ other: TopicPartition) -> Bool {
        one.topic == other.topic ? one.partition < other.partition : one.topic < other.topic
    }

    /// Has the next request begin a new session with the same partitions; false if there was no session.
    public mutating func restart() -> Bool {
        defer { noteResponse(sessionID: 0) }
        return id != 0
    }

    /// Advances the session after a response without an error.
    public mutating func noteResponse(sessionID: Int32) {
        id = sessionID
        epoch = sessionID == 0 ? 0 : SerialNumber.next(after: epoch)
    }
}
