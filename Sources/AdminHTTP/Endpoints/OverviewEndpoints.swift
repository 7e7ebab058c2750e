internal import Base
internal import Broker
internal import ClusterRules
internal import KafkaProtocol
internal import RecordFormat
internal import Settings
internal import TextFormats

/// The state of the cluster on one page, with its problems.
enum OverviewEndpoints {
    static let all = [
        Endpoint(
            "GET", "/api/v1/overview", "getOverview",
            "The state of the cluster, its problems, and what this node has received and sent.",
            answer: .json(.named("Overview")), run: overview)
    ]

    static let schemas: [(String, Schema)] = [
        (
            "Overview",
            .object([
                SchemaField("clusterId", .text), SchemaField("nodeId", .count, "the node that answers"),
                SchemaField("release", .text), SchemaField("timestamp", .count, "milliseconds since 1970"),
                SchemaField("controllerId", .integer, "-1: none is known"),
                SchemaField("brokers", .list(.named("Broker"))),
                SchemaField("directories", .list(.named("LogDirectory"))),
                SchemaField("topicCount", .count), SchemaField("partitionCount", .count),
                SchemaField("connectionCount", .count, "of this node"),
                SchemaField("requestCount", .count, "of this node since its start"),
                SchemaField("receivedBytes", .count, "of this node since its start"),
                SchemaField("sentBytes", .count, "of this node since its start"),
                SchemaField("problems", .list(.named("Problem"))),
                SchemaField(
                    "advice", .list(.named("Advice")), "what would make the cluster safer"),
            ])
        ),
        (
            "Advice",
            .object([SchemaField("message", .text), SchemaField("hint", .text, "what to do")])
        ),
        (
            "LogDirectory",
            .object([
                SchemaField("broker", .count), SchemaField("path", .text),
                SchemaField("isOffline", .boolean),
                SchemaField("trouble", .orNull(.text), "SLOW, HANGING or FULL: other brokers take over"),
                SchemaField("freeBytes", .orNull(.count)), SchemaField("totalBytes", .orNull(.count)),
            ])
        ),
        (
            "Problem",
            .object([
                SchemaField("severity", .choice(["ERROR", "WARNING"]), "ERROR: something does not work now"),
                SchemaField("subject", .choice(["QUORUM", "BROKER", "PARTITIONS", "DISK"])),
                SchemaField("message", .text), SchemaField("hint", .text, "what to do"),
            ])
        ),
    ]

    private struct Directory {
        let broker: Int32
        let result: DescribeLogDirsResponse.DescribeLogDirsResult
        let reserveByteCount: Int64

        var isOffline: Bool { result.errorCode != .none }
        var trouble: DiskTrouble? { result.troubleCode.flatMap { DiskTrouble(rawValue: $0) } }

        var problems: [DirectoryProblem] {
            DirectoryProblem.all(
                isOffline: isOffline, freeByteCount: result.usableBytes, totalByteCount: result.totalBytes,
                reserveByteCount: reserveByteCount, lostRecordCount: result.lostRecordCount, trouble: trouble)
        }
    }

    /// - Returns: the directories of all brokers, and the brokers that have not described theirs.
    private static func directories(_ call: Call) throws(RequestRefusal) -> ([Directory], missing: [Int32]) {
        let request = DescribeLogDirsRequest(topics: [])
        let response = try call.ask(request, version: 4)
        try RequestRefusal.check(response.errorCode, subject: "the cluster")
        let own = try call.node().configuration
        let others = try call.askOthers(request, version: 4)
        var reserves = try reserves(of: others.answers.map(\.broker), call)
        reserves[own.nodeID] = own.settings[BrokerSettings.diskReserveBytes]
        let responses = others.answers.map { ($0.broker, $0.response) } + [(own.nodeID, response)]
        let directories = responses.sorted { $0.0 < $1.0 }.flatMap { broker, response in
            response.results.map {
                Directory(broker: broker, result: $0, reserveByteCount: reserves[broker] ?? 0)
            }
        }
        return (directories, others.missing)
    }

    /// `dmq.disk.reserve.bytes` of other brokers. A broker describes only its own settings.
    private static func reserves(of brokers: [Int32], _ call: Call) throws(RequestRefusal) -> [Int32: Int64] {
        if brokers.isEmpty { return [:] }
        let name = BrokerSettings.diskReserveBytes.descriptor.name
        let others = try call.askOthers(version: 4) { broker -> DescribeConfigsRequest? in
            guard brokers.contains(broker) else { return nil }
            return DescribeConfigsRequest(resources: [
                .init(
                    resourceType: SettingEndpoints.brokerType, resourceName: "\(broker)",
                    configurationKeys: [name])
            ])
        }
        var reserves: [Int32: Int64] = [:]
        for (broker, response) in others.answers {
            let value = response.results.first?.configs.first?.value
            reserves[broker] = value.flatMap { Int64($0) }
        }
        return reserves
    }

    private static func overview(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let (directories, missing) = try directories(call)
        let (cluster, quorum) = (try ClusterEndpoints.describe(call), try RaftEndpoints.quorum(call))
        let node = try call.node()
        guard let status = node.status(), let replication = node.replicationStatus() else { throw .stopping }
        var problems = ClusterProblems()
        let voters = quorum.currentVoters.map {
            (id: $0.replicaID, lastFetch: Optional($0.lastFetchTimestamp))
        }
        let leader = quorum.leaderID < 0 ? nil : quorum.leaderID
        let others = quorum.observers.map { (id: $0.replicaID, lastFetch: Optional($0.lastFetchTimestamp)) }
        for problem in QuorumProblem.all(
            leader: leader, voters: voters, observers: others, now: call.timestamp)
        {
            problems.add(problem)
        }
        for broker in cluster.brokers {
            if broker.isFenced {
                problems.noteOffline(broker: broker.brokerID)
            } else if missing.contains(broker.brokerID) {
                problems.noteSilent(broker: broker.brokerID)
            }
        }
        problems.add(replication.cluster)
        let findings = try findings(call, cluster.brokers.map(\.brokerID), quorum)
        for finding in findings where finding.severity != .advice { problems.add(finding) }
        for directory in directories {
            for problem in directory.problems {
                problems.add(problem, of: directory.result.logDir, broker: directory.broker)
            }
        }
        let advice = FeatureAdvice.all(
            levels: status.controller?.features ?? [:], brokerCount: cluster.brokers.count)
        let known = status.controller?.brokers ?? [:]
        func sum(_ value: (LaneStatus) -> Int) -> Int { status.lanes.reduce(0) { $0 + value($1) } }
        return HTTPAnswer.json { json in
            json.field("clusterId", cluster.clusterID)
            json.field("nodeId", node.configuration.nodeID)
            json.field("release", Release.version)
            json.field("timestamp", call.timestamp)
            json.field("controllerId", quorum.leaderID)
            json.array("brokers") { json in
                for broker in cluster.brokers {
                    json.object { ClusterEndpoints.write(broker, known, call, &$0) }
                }
            }
            json.array("directories") { json in
                for directory in directories { json.object { write(directory, &$0) } }
            }
            json.field("topicCount", status.controller?.topicCount ?? 0)
            json.field("partitionCount", replication.cluster.total)
            json.field("connectionCount", sum { $0.counters.connections.value })
            json.field("requestCount", sum { $0.counters.requests.value })
            json.field("receivedBytes", sum { $0.counters.bytesIn.value })
            json.field("sentBytes", sum { $0.counters.bytesOut.value })
            write(problems, advice, findings.filter { $0.severity == .advice }, &json)
        }
    }

    /// Nil without a controller that has a balancer. Another broker is asked directly: a forwarded request
    /// would be repeated for seconds if the controller runs an earlier release.
    private static func balance(
        _ call: Call, leader: Int32, _ registered: [Int32]
    ) throws(RequestRefusal) -> BalanceResponse? {
        if leader < 0 { return nil }
        let request = BalanceRequest(maxMoves: 0)
        let own = try call.node().configuration.nodeID
        if leader == own || !registered.contains(leader) { return try? BalanceEndpoints.ask(request, call) }
        let others = try call.askOthers(version: 0) { broker -> BalanceRequest? in
            broker == leader ? request : nil
        }
        return others.answers.first?.response
    }

    private static func findings(
        _ call: Call, _ registered: [Int32], _ quorum: RaftEndpoints.Quorum
    ) throws(RequestRefusal) -> [Finding] {
        guard let survey = try call.node().replicaSurvey() else { throw .stopping }
        let visible = try call.describable(topics: survey.leaderless.map(\.partition.topic))
        var found: [Finding?] = survey.findings { visible.contains($0) }
        found.append(Finding.ofVoters(count: quorum.currentVoters.count))
        if let status = try balance(call, leader: quorum.leaderID, registered) {
            for broker in status.brokers where registered.contains(broker.brokerID) {
                found.append(
                    Finding.ofBroker(
                        broker.brokerID, state: broker.state, detail: broker.detail,
                        replicaCount: Int(broker.replicaCount)))
            }
            found += status.blockers.map {
                Finding.ofBlocker(cause: $0.cause, reason: $0.reason, message: $0.message, remedy: $0.remedy)
            }
        }
        return found.compactMap { $0 }
    }

    private static func write(
        _ problems: ClusterProblems, _ advice: [FeatureAdvice], _ findings: [Finding], _ json: inout JSONText
    ) {
        json.array("problems") { json in
            for problem in problems.all {
                json.object { json in
                    json.field("severity", problem.isSevere ? "ERROR" : "WARNING")
                    json.field("subject", problem.subject.rawValue)
                    json.field("message", problem.message)
                    json.field("hint", problem.hint)
                }
            }
        }
        json.array("advice") { json in
            for finding in findings {
                json.object { json in
                    json.field("message", ClusterProblems.sentence(finding.text))
                    json.field("hint", "Run \(finding.remedy).")
                }
            }
            for one in advice {
                json.object { json in
                    json.field("message", "Upgrade advised: \(one.risk).")
                    json.field("hint", "Run \(one.command). \(FeatureAdvice.caveat).")
                }
            }
        }
    }

    private static func write(_ directory: Directory, _ json: inout JSONText) {
        json.field("broker", directory.broker)
        json.field("path", directory.result.logDir)
        json.field("isOffline", directory.isOffline)
        json.field("trouble", directory.trouble.map { "\($0)".uppercased() })
        json.field("freeBytes", directory.result.usableBytes < 0 ? nil : directory.result.usableBytes)
        json.field("totalBytes", directory.result.totalBytes < 0 ? nil : directory.result.totalBytes)
    }
}
