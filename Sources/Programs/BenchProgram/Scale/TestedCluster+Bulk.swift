import CBaseline
import Coordinators
import KafkaProtocol
import RecordFormat

// Requests in the numbers that `dmq-bench scale` needs.
extension TestedCluster {
    /// Sends numbered requests, and repeats those that fail with a retriable error.
    /// - Parameters:
    ///   - width: how many are in flight.
    ///   - route: finds the node for each request. It is called again before repetitions.
    func sendAll<Request: RequestMessage>(
        _ count: Int, version: Int16, width: Int = 512, route: () throws -> (Int) -> Int,
        _ request: (Int) -> Request
    ) throws where Request.Response: CodedResponse {
        let connections = try (0..<self.count).map { node in
            try (0..<16).map { _ in try BlockingConnection(port: port(of: node)) }
        }
        var node = try route()
        for first in stride(from: 0, to: count, by: width) {
            var open = Array(first..<min(first + width, count))
            let end = dmq_nanoseconds() + timeoutNanoseconds
            while true {
                let used = open.map { connections[max(node($0), 0)][$0 % 16] }
                for (number, connection) in zip(open, used) {
                    try connection.send(request(number), version: version)
                }
                open = try zip(open, used).filter { _, connection in
                    let codes = try connection.receive(Request.self, version: version).errorCodes
                    guard let code = codes.first(where: { $0 != .none }) else { return false }
                    if code.isRetriable, dmq_nanoseconds() < end { return true }
                    throw BenchmarkError.broker("\(Request.apiKey): \(code)")
                }.map(\.0)
                if open.isEmpty { break }
                dmq_nap(pauseNanoseconds)
                node = try route()
            }
        }
    }

    /// Sends a request once, and throws at any error in its response.
    @discardableResult
    func demand<Request: RequestMessage>(of node: Int, _ request: Request, version: Int16) throws
        -> Request.Response where Request.Response: CodedResponse
    {
        let response = try ask(node, request, version: version)
        for code in response.errorCodes { try CrowdConnections.check(code, "\(Request.apiKey)") }
        return response
    }

    /// The same from each running node.
    func demandOfAll<Request: RequestMessage>(_ request: Request, version: Int16) throws -> [Request.Response]
    where Request.Response: CodedResponse {
        try runningNodes.map { try demand(of: $0, request, version: version) }
    }

    func create(_ topics: [CreateTopicsRequest.CreatableTopic]) throws {
        try demand(of: 0, CreateTopicsRequest(topics: topics, timeoutMilliseconds: 60_000), version: 7)
    }

    /// Finds the node that coordinates each group or transactional ID.
    func coordinators(in topic: InternalTopic) throws -> (String) -> Int {
        var leaders: [Int] = []
        try wait(for: "coordinators") {
            // This creates the topic.
            let request = FindCoordinatorRequest(
                keyType: topic == .transactionState ? 1 : 0, coordinatorKeys: ["any"])
            try demand(of: runningNode, request, version: 4)
            let partitions = try metadata(of: runningNode, topics: [.init(name: topic.name)]).topics[0]
                .partitions
            leaders = partitions.map { Int($0.leaderID) - 1 }
            return !leaders.isEmpty && leaders.allSatisfy { $0 >= 0 }
        }
        return { leaders[Int(GroupPartition.partition(of: $0, count: Int32(leaders.count)))] }
    }

    /// As `sendAll`, for requests about groups or transactional IDs.
    func sendToCoordinators<Request: RequestMessage>(
        in topic: InternalTopic, _ count: Int, version: Int16, key: @escaping (Int) -> String,
        _ request: (Int) -> Request
    ) throws where Request.Response: CodedResponse {
        func route() throws -> (Int) -> Int {
            let coordinator = try coordinators(in: topic)
            return { coordinator(key($0)) }
        }
        try sendAll(count, version: version, route: route, request)
    }
}

extension CreateTopicsRequest.CreatableTopic {
    /// - Parameter node: that has the only replicas; nil for three replicas.
    init(_ name: String, partitionCount: Int32, onlyOn node: Int? = nil) {
        self.init(name: name, numPartitions: partitionCount, replicationFactor: 3)
        guard let node else { return }
        (numPartitions, replicationFactor) = (-1, -1)
        assignments = (0..<partitionCount).map { .init(partitionIndex: $0, brokerIDs: [Int32(node + 1)]) }
    }
}

extension Array {
    func chunks(of size: Int) -> [[Element]] {
        stride(from: 0, to: count, by: size).map { Array(self[$0...].prefix(size)) }
    }
}
