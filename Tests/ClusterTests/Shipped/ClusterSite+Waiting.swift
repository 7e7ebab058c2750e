import ClusterMetadata
import KafkaProtocol
import RecordFormat

/// Steps of an operator's script. Each goes on through faults until it has succeeded.
extension ClusterSite {
    /// - Parameter tolerated: the error that shows that an earlier attempt has succeeded.
    func insist<Request: RequestMessage>(
        _ request: Request, _ version: Int16, or tolerated: ErrorCode = .none
    ) throws
    where Request.Response: CodedResponse {
        _ = try call(request, version) {
            $0.body.errorCodes.allSatisfy { $0 == .none || $0 == tolerated } ? true : nil
        }
    }

    func repeating(_ goal: @autoclosure () -> String, until isDone: () throws -> Bool) throws {
        let end = client.now.rawValue + Int64(simulation.settleMilliseconds)
        while try !isDone() {
            simulation.run(milliseconds: 100)
            guard simulation.failure == nil, client.now.rawValue < end else {
                throw Failure(description: "this does not happen: \(goal())")
            }
        }
    }

    func set(
        _ values: KeyValuePairs<String, String>, of name: String, type: ConfigurationResourceType = .topic
    ) throws {
        let request = IncrementalAlterConfigsRequest(resources: [
            .init(
                resourceType: type.rawValue, resourceName: name,
                configs: values.map { .init(name: $0, value: $1) })
        ])
        try insist(request, 1)
    }

    /// A node that has just started may have older metadata, so the first cluster's come from the simulation.
    var newestImage: MetadataImage? { servers[0] === simulation.servers[0] ? simulation.metadata : image }

    func topicImage() throws -> TopicImage {
        try repeating("\(topic) exists") { newestImage?.topics[topic] != nil }
        guard let found = newestImage?.topics[topic] else { throw Failure(description: "\(topic) is gone") }
        return found
    }

    func records(_ partition: Int32) throws -> [Record] {
        var (all, next, end) = ([Record](), try offset(-2, partition), try offset(-1, partition))
        while next < end {
            let asked = FetchRequest.FetchPartition(
                partition: partition, fetchOffset: next, partitionMaxBytes: 1 << 20)
            let request = FetchRequest(
                maxWaitMilliseconds: 200, minBytes: 1, topics: [.init(topic: topic, partitions: [asked])])
            let page = try call(request, 10) { answer -> (records: [Record], end: Offset)? in
                guard let end = Self.headers(answer)?.last?.nextOffset,
                    let records = try? Record.all(
                        answer.body.responses[0].partitions[0].records, in: answer.frame.bytes)
                else { return nil }
                return (records, end)
            }
            all += page.records.filter { $0.offset >= next }
            next = page.end
        }
        return all
    }
}
