public import KafkaProtocol
internal import RecordFormat

/// A dmq-specific tagged field in PartitionRecord and PartitionChangeRecord that lists crashed replicas.
/// Kafka skips it. For each replica it contains, big endian:
///
///     bytes  content
///     4      node ID
///     4      leader epoch of the last record
///     8      log end offset; -1: not reported
public enum CrashedReplicasField {
    private static let tag: UInt32 = 10_000

    /// Encodes the list of crashed replicas, which replaces the partition's previous list.
    public static func make(_ replicas: [CrashedReplica]) -> UnknownTaggedField {
        var writer = ByteWriter()
        for replica in replicas {
            writer.write(replica.nodeID)
            writer.write(replica.logEnd?.epoch.rawValue ?? -1)
            writer.write(replica.logEnd?.offset.rawValue ?? -1)
        }
        return UnknownTaggedField(tag: tag, bytes: writer.bytes)
    }

    /// Decodes the crashed replicas from a record's tagged fields; nil if the field is absent.
    static func read(_ fields: [UnknownTaggedField]) -> [CrashedReplica]? {
        guard let bytes = fields.first(where: { $0.tag == tag })?.bytes else { return nil }
        var reader = ByteReader(bytes.span.bytes)
        var replicas: [CrashedReplica] = []
        while let nodeID = try? reader.read(Int32.self), let epoch = try? reader.read(Int32.self),
            let offset = try? reader.read(Int64.self)
        {
            let end = offset < 0 ? nil : LogEnd(epoch: LeaderEpoch(epoch), offset: Offset(offset))
            replicas.append(CrashedReplica(nodeID: nodeID, logEnd: end))
        }
        return replicas
    }
}
