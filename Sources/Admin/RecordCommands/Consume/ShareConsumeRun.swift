internal import ClusterTools
internal import CommandSupport
import DMQClient
import RecordFormat
internal import Settings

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
        try await requireQueue()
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

    /// Joining would create a group with Kafka's defaults, which skips the jobs that wait. A group whose
    /// settings say where it begins may be created so, because Kafka has no other way.
    private func requireQueue() async throws {
        let admin = Admin(client)
        if try await admin.describeGroup(group).isShareGroup { return }
        let entries = try? await admin.describeSettings(
            of: .group(group), names: [GroupSetting.offsetReset.name])
        guard entries?.first?.source == "GROUP_CONFIG" else {
            throw CommandFailure("there is no queue \(group); dmq queue create makes one")
        }
    }
}
