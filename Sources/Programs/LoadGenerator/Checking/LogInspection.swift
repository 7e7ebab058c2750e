import Base
import DMQClient
import RecordFormat
import SystemIO

/// Looks at the logs of a run's topics. Where it cannot know a number, it gives the highest possible one.
struct LogInspection: Sendable {
    /// Offsets of a log that a subscription has not got.
    private struct Stretch: Hashable {
        let partition: TopicPartition
        let offsets: Range<Int64>
    }

    /// A log that delivers nothing for so long has an open transaction or a lagging replica in the way.
    private static let fetchMilliseconds: Int64 = 2_000
    private static let fetchByteCount = 256 << 10

    let run: RunState
    let settings: ClientSettings
    let cluster: ClusterFacts
    /// Where the run's records begin in a topic that is not its own.
    let begins: [TopicPartition: Offset]

    var totalPartitionCount: Int { run.workload.topicCount * cluster.partitionCount }

    /// - Parameters:
    ///   - known: what the subscriptions have got on all machines.
    ///   - readingNanoseconds: for how long it may read the other offsets; nil if no record is missing.
    func inspect(_ known: [KnownOffsets], readingNanoseconds: UInt64?) async throws -> Counts {
        // A new client has new metadata, and so asks no former leader.
        let client = try Client(settings.access)
        let logs = try await writtenOffsets(client)
        let starts = try await client.offsets(readingNanoseconds == nil ? [] : Array(logs.keys), .earliest)
        var counts = Counts()
        counts[.logOffsets] = logs.values.reduce(0) { $0 + $1.count }
        counts[.logCompacts] = cluster.compacts ? 1 : 0
        let byKey = Dictionary(grouping: known, by: \.key)
        // With the number of subscriptions that lack each.
        var stretches: [Stretch: Int] = [:]
        for subscription in 0..<run.workload.subscriptionCount {
            for (number, partition) in partitions(of: subscription % run.workload.topicCount).enumerated() {
                let parts = byKey[KnownOffsets.Key(subscription: subscription, partition: number)] ?? []
                let (all, read) = (logs[partition] ?? 0..<0, RangeSet(parts.flatMap(\.ranges)))
                counts[.truncated] += Int(max(0, (read.ranges.last?.upperBound ?? 0) - all.upperBound))
                guard let start = starts[partition]?.offset.rawValue else { continue }
                for range in RangeSet(all).subtracting(read).ranges {
                    let kept = min(max(range.lowerBound, start), range.upperBound)..<range.upperBound
                    counts[.logDeleted] += range.count - kept.count
                    if !kept.isEmpty {
                        stretches[Stretch(partition: partition, offsets: kept), default: 0] += 1
                    }
                }
                if !cluster.compacts { counts[.logUnseen] += parts.reduce(0) { $0 + $1.doubtfulCount } }
            }
        }
        if let readingNanoseconds {
            counts = counts + (try await read(stretches, client, readingNanoseconds))
        }
        await client.close()
        return counts
    }

    private func partitions(of topic: Int) -> [TopicPartition] {
        let name = run.topic(topic)
        return (0..<cluster.partitionCount).map { TopicPartition(topic: name, partition: Int32($0)) }
    }

    /// The offsets that each log has given out during the run.
    private func writtenOffsets(_ client: Client) async throws -> [TopicPartition: Range<Int64>] {
        let partitions = (0..<run.workload.topicCount).flatMap(partitions)
        var ends = try await client.offsets(partitions, .latest).mapValues(\.offset)
        // Such records may lie above the high watermark. Not all brokers tell every user where the log ends.
        if settings.producer.acknowledgement != .all, let further = try? await client.logEnds(partitions) {
            ends.merge(further.mapValues(\.offset)) { max($0, $1) }
        }
        return Dictionary(
            uniqueKeysWithValues: ends.map { partition, end in
                let begin = begins[partition]?.rawValue ?? 0
                return (partition, min(begin, end.rawValue)..<end.rawValue)
            })
    }

    private func read(_ stretches: [Stretch: Int], _ client: Client, _ nanoseconds: UInt64) async throws
        -> Counts
    {
        var configuration = ConsumerConfiguration()
        configuration.isolation = settings.group.fetching.isolation
        // A fetch that waits at the end of one stretch would hold up the next.
        (configuration.waitMilliseconds, configuration.prefetchByteCount) = (1, 1)
        configuration.partitionByteCount = Self.fetchByteCount
        let (consumer, decompressor) = (try Consumer(client, configuration), Decompressor())
        let deadline = SystemClock().monotonicNanoseconds() + nanoseconds
        var hasTime: Bool { SystemClock().monotonicNanoseconds() < deadline }
        let (stampSize, runID) = (run.workload.stampSize, run.id)
        var counts = Counts()
        // Holes are short, and the lag of a consumer may be too long to read.
        for (stretch, weight) in stretches.sorted(by: { $0.key.offsets.count < $1.key.offsets.count }) {
            var (position, count) = (stretch.offsets.lowerBound, 0)
            let end = stretch.offsets.upperBound
            if hasTime { consumer.assign([stretch.partition: .offset(Offset(position))]) }
            while position < end, hasTime,
                let fetched = try? await consumer.fetch(milliseconds: Self.fetchMilliseconds)
            {
                try fetched.forEach(decompressor) { record, _ in
                    guard record.offset.rawValue < end else { return false }
                    if let value = record.value, Stamp(value, stampSize, runID: runID) != nil { count += 1 }
                    return true
                }
                position = fetched.nextPosition.rawValue
            }
            counts[.logUnread] += weight * count
            counts[.logUnseen] += weight * Int(max(0, end - position))
        }
        return counts
    }
}
