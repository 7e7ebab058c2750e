internal import Base
internal import ClusterDefinition
internal import ClusterTools
@_spi(Commands) internal import DMQClient
internal import KafkaProtocol
internal import RecordFormat
internal import Settings

/// The checks and the last step that `dmq queue create` and `dmq apply` share.
struct QueueSetup {
    let queue: QueueDefinition
    let client: Client
    let admin: Admin

    func checkNames() async throws {
        let topic = queue.topic
        if topic == queue.letterTopic { throw CommandFailure("jobs and dead letters need different topics") }
        if !isQueueName(queue.name) {
            throw CommandFailure("names that end in \(redriveGroupSuffix) are reserved for dmq queue redrive")
        }
        if case .success(let found)? = try await admin.describeTopics([topic])[topic], found.isInternal {
            throw CommandFailure("\(topic) is an internal topic; its records are no jobs")
        }
    }

    /// The brokers' limits apply, and their refusal names a setting, which the user has not typed.
    func checkSettings(_ changes: [(name: String, change: ConfigChange)]) async throws {
        do throws(ClientError) {
            try await admin.alterSettings(of: .group(queue.name), changes, onlyValidates: true)
        } catch {
            guard let reason = error.refusalReason,
                let option = queue.groupValues.first(where: { reason.contains($0.name) })?.option
            else { throw error }
            throw CommandFailure("--\(option) is refused: \(reason)")
        }
    }

    func checkRetention() async throws {
        let longest = try await admin.describeSettings(
            of: .group(queue.name), names: [GroupSetting.maximumBackoff.name]
        )
        .first?.value.flatMap { Int64($0) }
        let backoff = Backoff(first: queue.milliseconds("backoff"), longest: longest ?? .max)
        var waiting = queue.milliseconds("delay")
        for count in 0..<queue.attempts - 1 { waiting = waiting.addingSaturated(backoff.pause(after: count)) }
        guard waiting < queue.milliseconds("retention") else {
            throw CommandFailure(
                "--retention would delete a job before its last attempt; it must exceed any --delay "
                    + "and the pauses of --backoff, \(waiting / 1000) s in all")
        }
    }

    /// Creates the group, which begins with the first record of each partition that it does not know yet.
    func startGroup() async throws {
        await admin.waitUntilKnown(topics: [queue.topic, queue.letterTopic])
        let present = try await admin.offsets(of: queue.name, isShareGroup: true)
        let partitions = try await client.topic(queue.topic).partitions.map {
            TopicPartition(topic: queue.topic, partition: $0.partition)
        }.filter { present[$0] == nil }
        if partitions.isEmpty { return }
        let starts = try await client.offsets(partitions, .earliest).mapValues(\.offset)
        let results = try await admin.setShareGroupOffsets(of: queue.name, starts, despiteMembers: true)
        for result in results.values { try result.get() }
    }
}
