internal import TextFormats

/// Everything that can be asked. A family is one file in Endpoints, with its list here.
enum EndpointTable {
    static let all = Array(families.joined())

    private static let families: [[Endpoint]] = [
        HealthEndpoints.all, ClusterEndpoints.all, TopicEndpoints.all, DeletedTopicEndpoints.all,
        RecordEndpoints.all,
        ReplicationEndpoints.all, RaftEndpoints.all, GroupEndpoints.all, MetricsEndpoints.all,
        SessionEndpoints.all, LeaseEndpoints.all, KeyEndpoints.all, DocumentEndpoints.all,
        TierEndpoints.all, ScrubEndpoints.all, TrafficEndpoints.all, ClientEndpoints.all,
        OverviewEndpoints.all, UsageEndpoints.all, SearchEndpoints.all, LagEndpoints.all,
        GroupOffsetEndpoints.all, SettingEndpoints.all, PlacementEndpoints.all, RejectionEndpoints.all,
        BalanceEndpoints.all, MirrorEndpoints.all, HistoryEndpoints.all, UserEndpoints.all,
        AccessControlEndpoints.all,
        QuotaEndpoints.all, TransactionEndpoints.all, TopicGroupEndpoints.all, KeyedWriteEndpoints.all,
        LoginEndpoints.all, PermissionEndpoints.all, QueueEndpoints.all, PastedSchemaEndpoints.all,
    ]

    /// The endpoint of a request, and the values of the parameters in its path.
    static func find(
        _ method: String, _ path: String
    ) throws(RequestRefusal) -> (Endpoint, [String: String]) {
        // An empty part within is the name of nothing; one at the end is a matter of taste.
        var asked = path.split(separator: "/", omittingEmptySubsequences: false).dropFirst()
        if asked.last == "" { asked.removeLast() }
        var parts: [String] = []
        for part in asked {
            guard let decoded = PercentText.decode(part) else { throw undecodable(path) }
            parts.append(decoded)
        }
        var allowed: [String] = []
        for endpoint in all {
            guard let values = endpoint.values(of: parts) else { continue }
            if endpoint.method == method { return (endpoint, values) }
            allowed.append(endpoint.method)
        }
        if let endpoint = RegistryEndpoint.find(method, parts) { return (endpoint, [:]) }
        if allowed.isEmpty { throw unknown(path) }
        if allowed.contains("GET") { allowed.append("HEAD") }
        let list = allowed.joined(separator: ", ")
        var refusal = RequestRefusal(
            405, "method_not_allowed", "\(method) is not something that \(path) can be asked.",
            hint: "Use one of \(list).")
        refusal.headers = [("Allow", list)]
        throw refusal
    }

    /// Whether a request is a probe or a scrape, which are served beyond the limit of connections.
    static func isForMonitoring(_ request: HTTPRequest) -> Bool {
        guard let (endpoint, _) = try? find(request.method, request.path) else { return false }
        return endpoint.pool != .requests
    }

    static func undecodable(_ text: String) -> RequestRefusal {
        .badRequest(
            "\"\(text)\" cannot be decoded.",
            hint: "A percent sign is followed by two digits, and what results is UTF-8 without a zero.")
    }

    private static func unknown(_ path: String) -> RequestRefusal {
        let known = all.map(\.path).filter { !$0.contains("{") }
        let near = path.utf8.count < 200 ? nearestSpelling(to: path, among: known) : nil
        return .notFound(
            "There is nothing at \(path).",
            hint: near.map { "Did you mean \($0)?" }
                ?? "GET /api/v1/openapi.json describes what there is; Kafka clients use this same address.")
    }
}

extension AdminServer {
    /// What can be said against a request when nothing but its head is known.
    func refusal(ofHead request: HTTPRequest) -> RequestRefusal? {
        do throws(RequestRefusal) {
            _ = try prepared(request)
            return nil
        } catch {
            return error
        }
    }

    private func prepared(
        _ request: HTTPRequest
    ) throws(RequestRefusal) -> (Endpoint, [String: String]) {
        var (endpoint, values) = try EndpointTable.find(request.method, request.path)
        if endpoint.method != "GET" {
            try request.origin.checkChange(
                host: request.host, isFromConsole: request.isFromConsole, settings.hosts)
        }
        // No page of another server has a user's password.
        if !endpoint.isOpen, request.authorization == nil, !settings.hosts.accept(request.host) {
            throw .foreignHost(request.host ?? "")
        }
        for (name, value) in request.query where !endpoint.takesAnyParameter {
            guard let value = PercentText.decode(value) else { throw EndpointTable.undecodable(value) }
            let known = endpoint.parameters.filter { $0.place == .query }.map(\.name)
            guard known.contains(name) else {
                throw .badRequest(
                    "There is no parameter \"\(name)\" here.",
                    hint: known.isEmpty
                        ? "\(endpoint.path) takes none." : "Known are \(known.joined(separator: ", ")).")
            }
            values[name] = value
        }
        for parameter in endpoint.parameters {
            if let value = values[parameter.name] {
                values[parameter.name] = try parameter.canonical(
                    value, now: timeSource.wallClockMilliseconds())
            } else if let standard = parameter.standard {
                values[parameter.name] = standard
            }
        }
        return (endpoint, values)
    }

    /// The answer to the liveness probe, which needs neither the node nor another thread; nil for other
    /// requests.
    func immediateAnswer(_ request: HTTPRequest) -> HTTPAnswer? {
        if let root = RegistryEndpoint.answerAtRoot(request) { return root }
        let isProbe = request.method == "GET" && request.path == HealthEndpoints.livenessPath
        return isProbe && request.query.isEmpty ? HealthEndpoints.liveness : nil
    }

    /// Has a request handled by a thread of its pool.
    /// - Parameter done: called once, on any thread.
    func dispatch(
        _ request: HTTPRequest, on connection: HTTPConnection, done: @escaping @Sendable (HTTPAnswer) -> Void
    ) {
        let pool = (try? EndpointTable.find(request.method, request.path))?.0.pool ?? .requests
        scheduler.run(in: pool, isReading: request.method == "GET") {
            [self] () throws(RequestRefusal) -> CallStep<HTTPAnswer> in
            try begin(request, on: connection)
        } done: { result in
            switch result {
            case .success(var answer):
                for index in answer.headers.indices where answer.headers[index].name == "Location" {
                    answer.headers[index].value = request.origin.pathPrefix + answer.headers[index].value
                }
                done(answer)
            case .failure(let refusal):
                var answer = refusal.answer(at: request.path)
                if refusal.status == 401 && request.isFromConsole {
                    // For Basic browsers would show a dialog of their own.
                    answer.headers = [("WWW-Authenticate", "Console realm=\"dmq\"")]
                }
                done(answer)
            }
        }
    }

    private func begin(
        _ request: HTTPRequest, on connection: HTTPConnection
    ) throws(RequestRefusal) -> CallStep<HTTPAnswer> {
        if settings.hasConsole, let page = ConsolePages.answer(request) { return .done(page) }
        let (endpoint, values) = try prepared(request)
        try explainStart(to: request, endpoint, on: connection)
        try authenticate(request, endpoint, on: connection)
        let call = Call(server: self, connection: connection, request: request, values: values)
        return try CallStep<HTTPAnswer>.mappingRefusals { () throws(RequestRefusal) -> CallStep<HTTPAnswer> in
            try call.waitForConsistency()
            return try endpoint.begin(call)
        } with: { refusal in
            call.explained(refusal)
        }
    }
}
