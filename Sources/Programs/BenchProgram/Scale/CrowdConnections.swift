import KafkaProtocol

/// The connections of many simulated clients, one for each.
final class CrowdConnections {
    private let connections: [BlockingConnection]

    init(port: Int32, count: Int) throws {
        connections = try (0..<count).map { _ in try BlockingConnection(port: port) }
    }

    /// Triggers the creation of the offsets topic and waits until the group's coordinator has loaded it.
    func awaitCoordinator(of group: String) throws {
        guard let first = connections.first else { return }
        try first.send(FindCoordinatorRequest(coordinatorKeys: [group]), version: 4)
        _ = try first.receive(FindCoordinatorRequest.self, version: 4)
        var code = ErrorCode.coordinatorLoadInProgress
        while code == .coordinatorLoadInProgress || code == .notCoordinator {
            try first.send(HeartbeatRequest(groupID: group, memberID: "nobody"), version: 4)
            code = try first.receive(HeartbeatRequest.self, version: 4).errorCode
        }
    }

    /// Sends a request for each member on its connection, and then handles all responses.
    func askAll<Member, Request: RequestMessage>(
        _ members: inout [Member], version: Int16, _ request: (Member) -> Request,
        _ handleResponse: (inout Member, Request.Response) throws -> Void
    ) throws {
        for (member, connection) in zip(members, connections) {
            try connection.send(request(member), version: version)
        }
        for (number, connection) in zip(members.indices, connections) {
            try handleResponse(&members[number], try connection.receive(Request.self, version: version))
        }
    }

    static func check(_ code: ErrorCode, _ what: String) throws {
        if code != .none { throw BenchmarkError.broker("\(what): \(code)") }
    }
}
