import ClusterMetadata
import KafkaProtocol
import NodeLinks
import RecordFormat
import SimulationKit
import SystemIO
import Testing

// Requests of an epilogue, about the first partition of a topic. Each runs the simulation until its answer.
extension TieredCluster {
    func image(_ topic: String) throws -> PartitionImage {
        try #require(simulation.metadata.topics[topic]?.partitions.first)
    }

    func ask<Request: RequestMessage>(_ request: Request, version: Int16, of node: Int32) throws -> Answer<
        Request.Response
    > {
        let client = try #require(simulation.clients.last)
        var answers: [Answer<Request.Response>?] = []
        client.process.run {
            client.ask(request, version...version, of: node, milliseconds: 5000) { answers.append($0) }
        }
        simulation.expect({ "\(Request.apiKey) is answered" }) { !answers.isEmpty }
        return try #require(answers.compactMap { $0 }.first)
    }

    func create(_ topic: String, _ settings: [String: String], partitions: Int32 = 1) throws -> ErrorCode {
        let request = CreateTopicsRequest(
            topics: [
                .init(
                    name: topic, numPartitions: partitions, replicationFactor: 3,
                    configs: settings.map { .init(name: $0.key, value: $0.value) })
            ], timeoutMilliseconds: 1000)
        defer { simulation.run(milliseconds: 200) }
        return try ask(request, version: 5, of: 1).body.topics[0].errorCode
    }

    func alter(_ topic: String, _ settings: [String: String]) throws -> ErrorCode {
        let request = IncrementalAlterConfigsRequest(resources: [
            .init(
                resourceType: 2, resourceName: topic,
                configs: settings.map { .init(name: $0.key, value: $0.value) })
        ])
        defer { simulation.run(milliseconds: 200) }
        return try ask(request, version: 1, of: 1).body.responses[0].errorCode
    }

    /// Appends two records.
    @discardableResult
    func produce(_ topic: String, timestamp: Int64) throws -> ProduceResponse.PartitionProduceResponse {
        let batch = TestBatches.batch(count: 2, timestamp: timestamp)
        let request = ProduceRequest(
            acks: -1, timeoutMilliseconds: 1000,
            topicData: [
                .init(
                    name: topic,
                    partitionData: [.init(index: 0, records: .inline([UInt8](copying: batch.bytes)))])
            ])
        return try ask(request, version: 9, of: try image(topic).leader).body.responses[0].partitionResponses[
            0]
    }

    /// The answers of ListOffsets.
    func offsets(_ topic: String, _ timestamps: Int64...) throws -> [Int64] {
        try timestamps.map { timestamp in
            let request = ListOffsetsRequest(
                replicaID: -1, topics: [.init(name: topic, partitions: [.init(timestamp: timestamp)])])
            return try ask(request, version: 11, of: try image(topic).leader).body.topics[0].partitions[0]
                .offset.rawValue
        }
    }

    func fetch(_ topic: String, at offset: Int64, from node: Int32? = nil) throws -> (
        part: FetchResponse.PartitionData, bytes: [UInt8]
    ) {
        let request = FetchRequest(
            maxWaitMilliseconds: 0, minBytes: 1,
            topics: [
                .init(topic: topic, partitions: [.init(fetchOffset: Offset(offset), partitionMaxBytes: 1)])
            ])
        let answer = try ask(request, version: 12, of: try node ?? image(topic).leader)
        let part = answer.body.responses[0].partitions[0]
        return (part, [UInt8](copying: answer.frame.bytes.extracting(part.records?.range ?? 0..<0)))
    }

    func reports(_ topic: String) throws -> (log: RemoteLogReport?, storage: RemoteStorageReport?) {
        let request = DescribeLogDirsRequest(topics: [.init(topic: topic, partitions: [0])])
        let body = try ask(request, version: 4, of: try image(topic).leader).body
        return (
            RemoteLogReport(body.results[0].topics[0].partitions[0].unknownTaggedFields),
            RemoteStorageReport(body.unknownTaggedFields)
        )
    }
}
