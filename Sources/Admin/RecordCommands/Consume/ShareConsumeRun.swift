internal import ClusterTools
internal import CommandSupport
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
                } else if options.exits, try await client.isDrained(group, topics) {
                    return
                }
            }
        }
    }
}
