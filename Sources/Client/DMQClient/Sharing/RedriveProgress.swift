internal import Base
package import KafkaProtocol
package import RecordFormat
internal import SystemIO

/// Which dead letters of a queue are settled: sent back or discarded. It does no I/O, so that the command
/// line and the REST interface share it. A run sends `request` before its first letter, to get the turn and
/// the latest progress, then from time to time, and at its end.
package struct RedriveProgress: Sendable {
    /// The share group that stores it.
    package let group: String
    /// False after the response of Kafka, which stores only the first open offset.
    package private(set) var storesSingleLetters = true
    private let run = Int64(truncatingIfNeeded: SystemRandom.seed())
    private var settled: [TopicPartition: RangeSet<Int64>] = [:]
    private var unsaved: [TopicPartition: RangeSet<Int64>] = [:]

    /// Why a run cannot begin or go on.
    package static let busyText = "another run is sending back or discarding the dead letters"
    package static let busyRemedy =
        "try again when it has ended; an interrupted one counts for \(RedriveTurn.milliseconds / 1000) s"

    package init(of queue: String) { group = Redrive.progressGroup(of: queue) }

    /// Adds a partition of the dead-letter topic, with what the description of `group` says about it.
    package mutating func add(
        _ partition: TopicPartition, logStart: Offset, storedStart: Offset?, _ figures: QueueFigures?
    ) {
        let start = max(logStart, storedStart ?? .zero, .zero).rawValue
        settled[partition] = RangeSet([0..<start] + (figures?.settledOffsets ?? []))
    }

    /// All letters before it are settled or deleted.
    package func firstOpenOffset(in partition: TopicPartition) -> Offset {
        openOffset(from: .zero, in: partition)
    }

    /// The first offset from `start` on that is not settled.
    package func openOffset(from start: Offset, in partition: TopicPartition) -> Offset {
        let range = settled[partition]?.ranges.first { $0.upperBound > start.rawValue }
        guard let range, range.contains(start.rawValue) else { return start }
        return Offset(range.upperBound)
    }

    /// Whether some letters were settled after the last response.
    package var hasUnsaved: Bool { !unsaved.isEmpty }

    package func isSettled(_ offset: Offset, in partition: TopicPartition) -> Bool {
        settled[partition]?.contains(offset.rawValue) ?? false
    }

    /// The range may include other records, such as the letters of other queues.
    package mutating func settle(_ offsets: Range<Offset>, in partition: TopicPartition) {
        let range = offsets.lowerBound.rawValue..<offsets.upperBound.rawValue
        settled[partition, default: RangeSet()].insert(contentsOf: range)
        unsaved[partition, default: RangeSet()].insert(contentsOf: range)
    }

    /// Stores what is settled, and takes, keeps or gives up the turn.
    package func request(wantsTurn: Bool) -> AlterShareGroupOffsetsRequest {
        var request = AlterShareGroupOffsetsRequest(groupID: group)
        request.unknownTaggedFields = [RedriveTurn(run: run, isWanted: wantsTurn).field]
        for (topic, partitions) in NameDictionary(grouping: settled.keys, by: \.topic) {
            request.topics.append(.init(topicName: topic, partitions: partitions.map(change)))
        }
        return request
    }

    private func change(in partition: TopicPartition)
        -> AlterShareGroupOffsetsRequest.AlterShareGroupOffsetsRequestPartition
    {
        var change = AlterShareGroupOffsetsRequest.AlterShareGroupOffsetsRequestPartition(
            partitionIndex: partition.partition, startOffset: firstOpenOffset(in: partition))
        if let ranges = unsaved[partition]?.ranges {
            change.unknownTaggedFields = [SettledOffsetsField.make(ranges: ranges)]
        }
        return change
    }

    /// The first error of a response. `RedriveTurn.refusal` means that another run has the turn.
    package static func code(of response: AlterShareGroupOffsetsResponse) -> ErrorCode {
        let codes = [response.errorCode] + response.responses.flatMap(\.partitions).map(\.errorCode)
        return codes.first { $0 != .none } ?? .none
    }

    /// Takes a response without errors.
    package mutating func noteSaved(_ response: AlterShareGroupOffsetsResponse) {
        unsaved = [:]
        for topic in response.responses {
            for stored in topic.partitions {
                let ranges = SettledOffsetsField.ranges(in: stored.unknownTaggedFields)
                if ranges == nil { storesSingleLetters = false }
                settled[TopicPartition(topic: topic.topicName, partition: stored.partitionIndex)]?
                    .formUnion(RangeSet(ranges ?? []))
            }
        }
    }
}

extension Admin {
    /// Sends `RedriveProgress.request`.
    package func save(_ progress: inout RedriveProgress, wantsTurn: Bool) async throws(ClientError) {
        let response = try await askCoordinator(
            of: progress.group, progress.request(wantsTurn: wantsTurn),
            code: { RedriveProgress.code(of: $0) },
            { response, _ in response })
        progress.noteSaved(response)
    }
}
