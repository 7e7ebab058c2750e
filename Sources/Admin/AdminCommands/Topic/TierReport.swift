import Base
internal import ClusterTools
internal import CommandLineKit
import DMQClient
import RecordFormat
internal import TextFormats

/// What `dmq topic describe` adds for tiered topics.
final class TierReport {
    private struct Place: Hashable {
        let broker: Int32?
        let partition: TopicPartition
    }

    private var isLoaded = false
    private var replicas: [Place: LogDirectoryDescription.Replica] = [:]
    private var stores: [Int32: RemoteStorageDescription] = [:]

    /// Asks the brokers, only for the first tiered topic. Without them the description is still useful.
    func load(_ admin: Admin) async {
        if isLoaded { return }
        isLoaded = true
        do throws(ClientError) {
            for directory in try await admin.describeLogDirectories().found {
                stores[directory.broker] = directory.remoteStorage
                for replica in directory.replicas where replica.remote != nil {
                    replicas[Place(broker: directory.broker, partition: replica.partition)] = replica
                }
            }
        } catch {
            Program.complain("the sizes of the tiers are unknown: \(error)")
        }
    }

    private func leader(of partition: PartitionDescription, _ topic: String) -> LogDirectoryDescription
        .Replica?
    {
        let place = TopicPartition(topic: topic, partition: partition.partition)
        return replicas[Place(broker: partition.leader, partition: place)]
    }

    private func stores(of topic: TopicDescription) -> [(key: Int32, value: RemoteStorageDescription)] {
        let leaders = Set(topic.partitions.compactMap(\.leader))
        return stores.filter { leaders.contains($0.key) }.sorted { $0.key < $1.key }
    }

    func write(_ topic: TopicDescription, to json: inout JSONText) {
        json.array("tiers") { json in
            for partition in topic.partitions {
                guard let local = leader(of: partition, topic.name), let remote = local.remote else {
                    continue
                }
                json.object { json in
                    json.field("partition", partition.partition)
                    json.field("localBytes", local.byteCount)
                    json.field("remoteBytes", remote.byteCount)
                    json.field("remoteSegments", remote.segmentCount)
                    json.field("localStartOffset", remote.localStartOffset.rawValue)
                    json.field("remoteEndOffset", remote.endOffset.rawValue)
                    json.field("uploadLagBytes", remote.lagByteCount)
                    json.field("uploadLagMs", remote.lagMilliseconds)
                }
            }
        }
        json.array("stores") { json in
            for (broker, store) in stores(of: topic) {
                json.object { json in
                    json.field("broker", broker)
                    json.field("requests", store.requestCount)
                    json.field("errors", store.errorCount)
                    json.field("failure", store.failure)
                }
            }
        }
    }

    func write(_ topic: TopicDescription, to output: Output) throws {
        let titles = ["partition", "local", "remote", "segments", "local from", "uploaded to", "upload lag"]
        var table = TextTable(columns: titles.map { ($0, .right) })
        for partition in topic.partitions {
            guard let local = leader(of: partition, topic.name), let remote = local.remote else {
                table.append(["\(partition.partition)"] + titles.dropFirst().map { _ in "-" })
                continue
            }
            let age = DurationText.format(nanoseconds: .nanoseconds(milliseconds: remote.lagMilliseconds))
            table.append([
                "\(partition.partition)", ByteCountText.format(local.byteCount),
                ByteCountText.format(remote.byteCount), "\(remote.segmentCount)",
                "\(remote.localStartOffset)",
                "\(remote.endOffset)",
                remote.lagByteCount == 0 ? "none" : "\(ByteCountText.format(remote.lagByteCount)), \(age)",
            ])
        }
        try output.write(Array(table.shown.utf8))
        for (broker, store) in stores(of: topic) {
            let counts = "\(counted(store.requestCount, "request")), \(counted(store.errorCount, "error"))"
            let failure = store.failure.map { "; it fails: \($0)" } ?? ""
            try output.line("object store of broker \(broker): \(counts)\(failure)")
        }
    }
}
