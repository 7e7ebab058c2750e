internal import AdminViews
internal import Base
internal import KafkaProtocol

/// How a REST call reads the counters of all brokers.
extension CounterSurvey {
    static var intervalParameter: Parameter {
        .query(
            "intervalMs", .integer(0...60_000), standard: "\(defaultMilliseconds)",
            "how long to measure; 0: all since each broker's start")
    }

    /// Takes one reading, or two with the interval between them. The call holds no thread meanwhile.
    static func measure<Request: RequestMessage>(
        _ request: Request, _ call: Call, answer: @escaping (Self) throws(RequestRefusal) -> HTTPAnswer
    ) throws(RequestRefusal) -> CallStep<HTTPAnswer> where Request.Response == Reading {
        try call.checkMayDescribeCluster()
        let first = try begin(Request.apiKey, call).reading(request, call)
        if first.milliseconds == 0 { return .done(try answer(first)) }
        return .waiting(CallWait(for: nil, atMostMilliseconds: first.milliseconds)) {
            (end: CallWait.End) throws(RequestRefusal) -> CallStep<HTTPAnswer> in
            if end == .stopping { throw .stopping }
            return .done(try answer(first.reading(request, call)))
        }
    }

    private static func begin(_ api: APIKey, _ call: Call) throws(RequestRefusal) -> Self {
        let brokers = try ClusterEndpoints.describe(call).brokers.map {
            Broker(id: $0.brokerID, rack: $0.rack, isFenced: $0.isFenced)
        }
        var survey = Self(brokers, milliseconds: call.integer("intervalMs"))
        // Otherwise a broker without the API would look like a silent one.
        let question = APIVersionsRequest(clientSoftwareName: "dmq", clientSoftwareVersion: Release.version)
        for (id, response) in try survey.askOthers(question, version: 3, call) {
            let isServed = response.apiKeys.contains { $0.apiKey == api.rawValue }
            if !isServed { survey.exclude(id, .unsupported) }
        }
        return survey
    }

    private func reading<Request: RequestMessage>(_ request: Request, _ call: Call) throws(RequestRefusal)
        -> Self where Request.Response == Reading
    {
        var survey = self
        let own = try call.node().nodeID
        if countedIDs.contains(own) { survey.add(try call.ask(request, version: 0), of: own) }
        for (id, reading) in try survey.askOthers(request, version: 0, call) { survey.add(reading, of: id) }
        return survey
    }

    /// Asks the other brokers that are still counted, and excludes those that do not answer.
    private mutating func askOthers<Request: RequestMessage>(_ request: Request, version: Int16, _ call: Call)
        throws(RequestRefusal) -> [(broker: Int32, response: Request.Response)]
    {
        let ids = Set(countedIDs).subtracting([try call.node().nodeID])
        let answers = try call.askOthers(version: version) { ids.contains($0) ? request : nil }.answers
        for id in ids.subtracting(answers.map(\.broker)) { exclude(id, .silent) }
        return answers
    }
}
