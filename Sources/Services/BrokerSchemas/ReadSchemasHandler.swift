internal import BrokerCore
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import SystemIO

/// ReadSchemas, an API of dmq's own. Unlike Fetch it needs no permission on the topic, verifies what it
/// reads, and says whether the high watermark can be trusted.
enum ReadSchemasHandler {
    static let served = [
        ServedAPI(0...0, .cluster(.clusterAction)) { (request: ReadSchemasRequest, context) in
            read(request, on: context.broker) { context.respond($0) }
        }
    ]

    /// The most bytes of a response beyond its first batch, because the lane copies them.
    private static let byteLimit = 1 << 20

    static func read(
        _ request: ReadSchemasRequest, on broker: BrokerLane, done: @escaping (ReadSchemasResponse) -> Void
    ) {
        broker.gatherFromLogs(
            [SchemaTopic.partition], partition: { $0 },
            failed: { ReadSchemasResponse(errorCode: $0.map(ErrorMapping.code) ?? .notLeaderOrFollower) },
            work: { owner, partition, access throws(ReplicaError) in
                try read(request, from: owner.core.leader(of: partition), access)
            }, done: { done($0[0]) })
    }

    private static func read(_ request: ReadSchemasRequest, from leader: LeaderReplica, _ access: DiskAccess)
        throws(ReplicaError) -> ReadSchemasResponse
    {
        guard leader.topicID == request.topicID, leader.leaderEpoch == request.leaderEpoch else {
            return ReadSchemasResponse(errorCode: .notLeaderOrFollower)
        }
        let log = leader.log
        var response = ReadSchemasResponse(
            highWatermark: log.highWatermark, isCurrent: leader.knowsHighWatermark)
        // Records that only a bucket has make the read fail, which is better than serving half a registry.
        let start = max(request.offset, log.earliestOffset)
        guard start < log.highWatermark,
            let slice = try leader.read(
                from: start, maximumByteCount: byteLimit, limit: .highWatermark, access: access.verifying
            ).slice
        else { return response }
        do throws(LogError) {
            let batches = try LogMove.bytes(of: slice)
            response.batches = Array(copying: batches.bytes)
        } catch {
            throw .log(leader.partition, error)
        }
        return response
    }
}
