public import KafkaProtocol
internal import RecordFormat

/// The value of the field has for each crashed replica, big endian:
///
///     bytes  content
///     4      node ID
///     4      leader epoch of the last record
///     8      log end offset; -1: not reported
extension CrashedReplicasField {
    /// The field that lists these replicas, in place of those listed before.
    public static func make(_ replicas: [CrashedReplica]) -> UnknownTaggedField {
        var writer = ByteWriter()
        for replica in replicas {
            writer.write(replica.nodeID)
            writer.write(replica.logEnd?.epoch.rawValue ?? -1)
            writer.write(replica.logEnd?.offset.rawValue ?? -1)
        }
        return make(bytes: writer.bytes)
    }

    /// Nil without the field.
    static func read(_ fields: [UnknownTaggedField]) -> [CrashedReplica]? {
        guard let bytes = bytes(in: fields) else { return nil }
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
