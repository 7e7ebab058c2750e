internal import Base
public import DMQClient
internal import RecordFormat
public import TextFormats

/// The local and the remote part of a tiered topic, as the leaders of its partitions report them.
public struct TopicTiers: Sendable {
    /// The sizes of each partition whose leader has answered.
    public private(set) var partitions: [Int32: (localByteCount: Int64, remote: RemoteLogDescription)] = [:]
    /// The object stores of the leaders, in the order of broker IDs.
    public let stores: [(key: Int32, value: RemoteStorageDescription)]

    /// - Parameter led: the partitions of the topic that each broker leads.
    public init(of topic: String, led: [Int32: [Int32]], in directories: [LogDirectoryDescription]) {
        var stores: [Int32: RemoteStorageDescription] = [:]
        for directory in directories {
            guard let own = led[directory.broker].map({ Set($0) }) else { continue }
            stores[directory.broker] = directory.remoteStorage
            for replica in directory.replicas where replica.partition.topic == topic {
                guard let remote = replica.remote, own.contains(replica.partition.partition) else { continue }
                partitions[replica.partition.partition] = (replica.byteCount, remote)
            }
        }
        self.stores = stores.sorted { $0.key < $1.key }
    }

    /// Writes the fields `tiers` and `stores`.
    public func write(_ json: inout JSONText) {
        json.objects("tiers", partitions.sorted { $0.key < $1.key }) { partition, json in
            let (localByteCount, remote) = partition.value
            json.field("partition", partition.key)
            json.field("localBytes", localByteCount)
            json.field("remoteBytes", remote.byteCount)
            json.field("remoteSegments", remote.segmentCount)
            json.field("localStartOffset", remote.localStartOffset.rawValue)
            json.field("remoteEndOffset", remote.endOffset.rawValue)
            json.field("uploadLagBytes", remote.lagByteCount)
            json.field("uploadLagMs", remote.lagMilliseconds)
        }
        json.objects("stores", stores) { store, json in
            json.field("broker", store.key)
            json.field("requests", store.value.requestCount)
            json.field("errors", store.value.errorCount)
            json.field("failure", store.value.failure)
        }
    }
}
