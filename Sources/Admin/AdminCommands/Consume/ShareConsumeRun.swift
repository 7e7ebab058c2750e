internal import ClusterTools
import DMQClient
import RecordFormat

/// One run of `dmq consume --share`: takes records from a queue, and accepts what was printed.
struct ShareConsumeRun {
    let group: String
    let options: ConsumeOptions
    let client: Client
    let printer: RecordPrinter

    /// Between waits the run looks for a signal, and with `--exit` at the queue.
    private static let waitMilliseconds: Int64 = 250

    func run() async throws {
        let topics = try await options.topics.find(client)
        var configuration = ShareConsumerConfiguration(groupID: group, topics: topics.map(\.name))
        configuration.checksChecksums = options.configuration.checksChecksums
        configuration.maximumRecordCount = 500
        let stop = try StopRequest {}
        defer { stop.end() }
        try await client.withShareConsumer(configuration) { consumer in
            while !stop.isRequested && !printer.isDone {
                let wanted = options.count == .max ? nil : printer.left
                if let batch = try await consumer.fetch(
                    milliseconds: Self.waitMilliseconds, recordCount: wanted)
                {
                    consumer.accept(batch, before: try await printer.show(batch))
                    do { try await consumer.commit() } catch {
                        Terminal.complain("printed records may be delivered again: \(error)")
                    }
                } else if options.exits, try await isDrained(topics) {
                    return
                }
            }
        }
    }

    /// Whether all records are finished, or wait for a later time.
    private func isDrained(_ topics: [TopicDescription]) async throws -> Bool {
        let offsets = try await Admin(client).shareGroupOffsets(of: group)
        var unknown: [TopicPartition] = []
        for topic in topics {
            for partition in topic.partitions.map({
                TopicPartition(topic: topic.name, partition: $0.partition)
            }) {
                guard case .success(let offset)? = offsets[partition], let lag = offset.lag else {
                    unknown.append(partition)
                    continue
                }
                let due: Int64 = offset.figures.map { $0.waiting - $0.blocked + $0.inFlight } ?? lag
                if due > 0 { return false }
            }
        }
        // The group is just beginning there, unless this throws because a leader is missing.
        if !unknown.isEmpty { _ = try await client.offsets(unknown, .latest) }
        return unknown.isEmpty
    }
}
