internal import AdminViews
import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import RecordFormat
internal import TextFormats

/// What `dmq topic describe` adds for tiered topics.
final class TierReport {
    private var isLoaded = false
    private var directories: [LogDirectoryDescription] = []

    /// Asks the brokers, only for the first tiered topic. Without them the description is still useful.
    func load(_ admin: Admin) async {
        if isLoaded { return }
        isLoaded = true
        do throws(ClientError) {
            directories = try await admin.describeLogDirectories().found
        } catch {
            Terminal.complain("the sizes of the tiers are unknown: \(error)")
        }
    }

    private func tiers(of topic: TopicDescription) -> TopicTiers {
        let led = Dictionary(grouping: topic.partitions) { $0.leader ?? -1 }.mapValues { $0.map(\.partition) }
        return TopicTiers(of: topic.name, led: led, in: directories)
    }

    func write(_ topic: TopicDescription, to json: inout JSONText) { tiers(of: topic).write(&json) }

    func write(_ topic: TopicDescription, to output: Output) throws {
        let tiers = tiers(of: topic)
        let titles = ["partition", "local", "remote", "segments", "local from", "uploaded to", "upload lag"]
        var table = TextTable(columns: titles.map { ($0, .right) })
        for partition in topic.partitions {
            guard let (localByteCount, remote) = tiers.partitions[partition.partition] else {
                table.append(["\(partition.partition)"] + titles.dropFirst().map { _ in "-" })
                continue
            }
            let age = DurationText.format(nanoseconds: .nanoseconds(milliseconds: remote.lagMilliseconds))
            table.append([
                "\(partition.partition)", ByteCountText.format(localByteCount),
                ByteCountText.format(remote.byteCount), "\(remote.segmentCount)",
                "\(remote.localStartOffset)",
                "\(remote.endOffset)",
                remote.lagByteCount == 0 ? "none" : "\(ByteCountText.format(remote.lagByteCount)), \(age)",
            ])
        }
        try output.write(Array(table.shown.utf8))
        for (broker, store) in tiers.stores {
            let counts = "\(counted(store.requestCount, "request")), \(counted(store.errorCount, "error"))"
            let failure = store.failure.map { "; it fails: \($0)" } ?? ""
            try output.line("object store of broker \(broker): \(counts)\(failure)")
        }
    }
}
