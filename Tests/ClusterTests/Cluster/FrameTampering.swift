import Base
import KafkaProtocol
import RecordFormat

/// Changes requests between nodes on their way, so that the receivers work with a planted bug.
final class FrameTampering {
    private let bug: PlantedBug
    private unowned let simulation: ClusterSimulation

    init(_ bug: PlantedBug, _ simulation: ClusterSimulation) {
        self.bug = bug
        self.simulation = simulation
    }

    /// - Returns: what arrives of the bytes, whole frames only.
    func change(_ bytes: [UInt8], on connection: SimulatedConnection) -> [UInt8] {
        connection.changeFrames(bytes, from: 0, simulation) { try changed($0, connection) }
    }

    /// - Returns: the new frame with its length, empty if nothing is to arrive; nil to leave it as it is.
    private func changed(_ frame: [UInt8], _ connection: SimulatedConnection) throws -> [UInt8]? {
        let bytes = frame.span.bytes
        let parsed = try RequestFrame(parsing: bytes)
        switch parsed.apiKey {
        case .fetch where bug != .shrinksAlone:
            var request = try parsed.decode(FetchRequest.self, from: bytes)
            guard request.replicaState.replicaID > 0,
                request.topics.allSatisfy({ $0.topicID != .clusterMetadata })
            else { return nil }
            for topic in request.topics.indices {
                for part in request.topics[topic].partitions.indices {
                    if bug == .skipsTruncation {
                        request.topics[topic].partitions[part].lastFetchedEpoch = .none
                    } else {
                        // Without the field, the fetch offset counts as synced.
                        request.topics[topic].partitions[part].unknownTaggedFields = []
                    }
                }
            }
            var writer = MessageWriter()
            try writer.writeRequest(
                request, version: parsed.header.apiVersion, correlationID: parsed.header.correlationID,
                clientID: parsed.header.clientID)
            return writer.bytes
        case .alterPartition where bug == .shrinksAlone:
            let request = try parsed.decode(AlterPartitionRequest.self, from: bytes)
            guard let answer = falseAnswer(to: request) else { return nil }
            var writer = MessageWriter()
            try writer.writeResponse(
                answer, version: parsed.header.apiVersion, correlationID: parsed.header.correlationID)
            simulation.network.send(.bytes(writer.bytes), connection, to: 0)
            return []
        default: return nil
        }
    }

    /// Accepts fewer in-sync replicas, which the controller does not learn of; nil if they are not fewer.
    private func falseAnswer(to request: AlterPartitionRequest) -> AlterPartitionResponse? {
        var isSmaller = false
        let topics = request.topics.map { topic in
            AlterPartitionResponse.TopicData(
                topicID: topic.topicID,
                partitions: topic.partitions.map { partition in
                    let members =
                        partition.newInSyncReplicas + partition.newInSyncReplicasWithEpochs.map(\.brokerID)
                    let known = simulation.metadata.topics[topic.topicID]?
                        .partitions[Int(partition.partitionIndex)].inSyncReplicas
                    if members.count < known?.count ?? 0 { isSmaller = true }
                    return AlterPartitionResponse.PartitionData(
                        partitionIndex: partition.partitionIndex, leaderID: request.brokerID,
                        leaderEpoch: partition.leaderEpoch, inSyncReplicas: members,
                        partitionEpoch: partition.partitionEpoch)
                })
        }
        return isSmaller ? AlterPartitionResponse(topics: topics) : nil
    }
}

extension SimulatedConnection {
    /// Splits what one node sends to another into frames. Connections of clients are left alone.
    /// - Parameter change: returns the new frame with its length; nil to leave the frame as it is.
    /// - Returns: what arrives of the bytes, whole frames only.
    func changeFrames(
        _ bytes: [UInt8], from side: Int, _ simulation: ClusterSimulation,
        _ change: ([UInt8]) throws -> [UInt8]?
    ) -> [UInt8] {
        if hosts.contains(where: { $0 > 100 }) { return bytes }
        unfinished[side] += bytes
        var result: [UInt8] = []
        let prefix = MessageWriter.lengthPrefixByteCount
        while unfinished[side].count >= prefix {
            let length = unfinished[side].prefix(prefix).reduce(0) { $0 << 8 | Int($1) }
            guard unfinished[side].count >= prefix + length else { break }
            let frame = Array(unfinished[side].prefix(prefix + length))
            do {
                result += try change(Array(frame.dropFirst(prefix))) ?? frame
            } catch {
                simulation.fail("a message between nodes cannot be changed: \(error)")
            }
            unfinished[side].removeFirst(frame.count)
        }
        return result
    }
}
