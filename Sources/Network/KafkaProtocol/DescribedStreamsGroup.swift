internal import Base
public import RecordFormat

/// The group type and the protocol type of streams groups (KIP-1071).
public let streamsGroupType = "streams"

private let notReadyState = "NotReady"

/// What the commands and the REST interface derive from the description of a streams group.
extension StreamsGroupDescribeResponse.DescribedGroup {
    /// Why the members get no tasks. Kafka does not tell that.
    public var problem: String? { errorCode == .none && groupState == notReadyState ? errorMessage : nil }

    /// All topics of the topology, in alphabetical order.
    public var topicNames: [String] {
        let names = (topology?.subtopologies ?? []).flatMap {
            $0.inputs + $0.repartitionSinkTopics + $0.stateChangelogTopics.map(\.name)
        }
        return NameSet(names).sorted()
    }
}

extension StreamsGroupDescribeResponse.Subtopology {
    fileprivate var inputs: [String] { sourceTopics + repartitionSourceTopics.map(\.name) }
}

/// Finds the partitions that the tasks of a streams group read.
public struct TaskInputs: Sendable {
    private var topicsBySubtopology: NameDictionary<[String]> = [:]
    private var partitionCounts: NameDictionary<Int> = [:]

    /// The inputs of a subtopology can differ in size, and a description lacks their sizes.
    public static func request(for group: StreamsGroupDescribeResponse.DescribedGroup) -> MetadataRequest {
        MetadataRequest(topics: group.topicNames.map { .init(name: $0) }, allowAutoTopicCreation: false)
    }

    /// - Parameter metadata: the response to `request(for:)`.
    public init(_ group: StreamsGroupDescribeResponse.DescribedGroup, _ metadata: MetadataResponse) {
        for part in group.topology?.subtopologies ?? [] {
            topicsBySubtopology[part.subtopologyID] = part.inputs
        }
        for topic in metadata.topics { partitionCounts[topic.name ?? ""] = topic.partitions.count }
    }

    /// The partitions that the active tasks read.
    public func partitions(of assignment: StreamsGroupDescribeResponse.Assignment) -> [TopicPartition] {
        var found: [TopicPartition] = []
        for tasks in assignment.activeTasks {
            for topic in topicsBySubtopology[tasks.subtopologyID] ?? [] {
                let count = partitionCounts[topic] ?? 0
                for number in tasks.partitions where number < count {
                    found.append(TopicPartition(topic: topic, partition: number))
                }
            }
        }
        return found
    }
}

extension StreamsGroupDescribeResponse.Assignment {
    /// As Kafka Streams names them: `1_3` is partition 3 of subtopology 1.
    public var activeTaskNames: [String] { Self.names(activeTasks) }
    /// Includes warm-up tasks.
    public var standbyTaskNames: [String] { Self.names(standbyTasks + warmupTasks) }

    private static func names(_ all: [StreamsGroupDescribeResponse.TaskIDs]) -> [String] {
        all.flatMap { tasks in tasks.partitions.map { "\(tasks.subtopologyID)_\($0)" } }
    }
}

extension ListGroupsResponse {
    /// The streams groups whose members get no tasks.
    var unreadyStreamsGroups: [String] {
        groups.filter { $0.groupType == streamsGroupType && $0.groupState == notReadyState }.map(\.groupID)
    }

    /// Asks why they are not ready; nil if all are. Descriptions can be large, so it names only the first.
    public var readinessQuestion: StreamsGroupDescribeRequest? {
        let ids = Array(unreadyStreamsGroups.prefix(20))
        return ids.isEmpty ? nil : StreamsGroupDescribeRequest(groupIDs: ids)
    }
}
