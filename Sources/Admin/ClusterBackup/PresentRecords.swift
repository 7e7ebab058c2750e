import Base
internal import ClusterTools
import DMQClient
import RecordFormat

/// What some partitions of the cluster hold at one moment.
struct PresentRecords {
    let starts: [TopicPartition: Offset]
    let ends: [TopicPartition: Offset]
    private let client: Client

    init(_ places: [TopicPartition], _ client: Client) async throws {
        self.client = client
        starts = places.isEmpty ? [:] : try await client.offsets(places, .earliest).mapValues(\.offset)
        ends = places.isEmpty ? [:] : try await client.offsets(places, .latest).mapValues(\.offset)
    }

    /// How many of its first offsets a partition still has.
    func count(ofFirst wanted: Int64, in place: TopicPartition) -> Int64 {
        max(min(ends[place]?.rawValue ?? 0, wanted) - (starts[place]?.rawValue ?? 0), 0)
    }

    /// The last batch of each partition that is not empty, as `batches(at:)` gives it.
    func lastBatches() async throws -> [TopicPartition: RecordBatchHeader?] {
        let filled = ends.filter { $0.value > starts[$0.key] ?? .zero }
        return try await batches(at: filled.mapValues { Offset($0.rawValue - 1) })
    }

    /// The batch at an offset of each partition; nil for a marker at its end. There is no entry if compaction
    /// has left nothing to compare.
    func batches(at offsets: [TopicPartition: Offset]) async throws -> [TopicPartition: RecordBatchHeader?] {
        if offsets.isEmpty { return [:] }
        var configuration = ConsumerConfiguration()
        configuration.isolation = .readUncommitted
        let consumer = try Consumer(client, configuration)
        defer { consumer.close() }
        consumer.assign(offsets.mapValues { StartPosition.offset($0) })
        var batches: [TopicPartition: RecordBatchHeader?] = [:]
        var waiting = Set(offsets.keys)
        while !waiting.isEmpty {
            guard let records = try await consumer.fetch(milliseconds: client.configuration.apiMilliseconds)
            else { throw CommandFailure("the records that the cluster has already cannot be read") }
            if waiting.remove(records.partition) == nil { continue }
            let header = try records.batches().first?.header
            if header == nil, records.hasGaps(from: records.position) { continue }
            batches.updateValue(header, forKey: records.partition)
        }
        return batches
    }
}
