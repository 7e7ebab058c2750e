internal import KafkaProtocol
internal import RecordFormat
internal import SystemIO
internal import TextFormats

/// The HTTP endpoints for the cluster's brokers and its controller.
enum ClusterEndpoints {
    static let all = [
        Endpoint(
            "GET", "/api/v1/metadata/controller", "getController", "The controller that leads the quorum.",
            parameters: [Call.consistency],
            answer: .json(.named("Controller"))
        ) { call throws(RequestRefusal) in
            let quorum = try RaftEndpoints.quorum(call)
            let url = try controllerURL(try describe(call), quorum, call)
            return HTTPAnswer.json { json in
                writeController(url, quorum, &json)
                json.field("timestamp", call.timestamp)
            }
        },
        Endpoint(
            "GET", "/api/v1/metadata/cluster", "getCluster", "The cluster at a glance.",
            parameters: [Call.consistency],
            answer: .json(.named("Cluster")), run: cluster),
        Endpoint(
            "GET", "/api/v1/metadata/brokers", "listBrokers", "All brokers that are registered.",
            parameters: [Call.consistency],
            answer: .json(.object([SchemaField("brokers", .list(.named("Broker")))]))
        ) { call throws(RequestRefusal) in
            let cluster = try describe(call)
            let known = try call.node().controller()?.registrations ?? [:]
            return HTTPAnswer.json { json in
                json.array("brokers") { json in
                    for broker in cluster.brokers { json.object { write(broker, known, call, &$0) } }
                }
            }
        },
        Endpoint(
            "GET", "/api/v1/metadata/brokers/{id}", "getBroker", "One broker.",
            parameters: [.path("id", .integer(0...Int64(Int32.max)), "its node.id"), Call.consistency],
            answer: .json(.named("Broker")), refusals: [404]
        ) { call throws(RequestRefusal) in
            let id = call.integer("id")
            let known = try call.node().controller()?.registrations ?? [:]
            guard let broker = try describe(call).brokers.first(where: { $0.brokerID == id }) else {
                throw .notFound(
                    "There is no broker \(id).", hint: "GET /api/v1/metadata/brokers lists what there is.")
            }
            return HTTPAnswer.json { write(broker, known, call, &$0) }
        },
        Endpoint(
            "POST", "/api/v1/metadata/brokers", "registerBroker",
            "Makes a broker known, as its process does when it starts. It is OFFLINE until it is heard of.",
            parameters: [Call.forward], body: .named("NewBroker"), status: 201,
            answer: .json(.object([SchemaField("brokerId", .count), SchemaField("brokerEpoch", .count)])),
            refusals: [409], run: register),
        Endpoint(
            "POST", "/api/v1/metadata/heartbeat/{brokerId}", "heartbeat",
            "Says that a broker is there, as its process does every few seconds.",
            parameters: [.path("brokerId", .integer(0...Int64(Int32.max)), "its node.id"), Call.forward],
            answer: .json(
                .object([
                    SchemaField("brokerId", .count), SchemaField("status", .choice(["ONLINE", "OFFLINE"])),
                    SchemaField("timestamp", .count),
                ])), refusals: [404], run: heartbeat),
    ]

    static let schemas: [(String, Schema)] = [
        (
            "NewBroker",
            .object([
                SchemaField("brokerId", .count), SchemaField("host", .text), SchemaField("port", .count),
                SchemaField("rack", .orNull(.text), isOptional: true),
            ])
        ),
        (
            "Broker",
            .object([
                SchemaField("brokerId", .count), SchemaField("host", .text),
                SchemaField("port", .count), SchemaField("rack", .orNull(.text)),
                SchemaField("status", .choice(["ONLINE", "OFFLINE"])),
                SchemaField(
                    "lastHeartbeat", .orNull(.count),
                    "when it was last heard of, in milliseconds since 1970; null where this node "
                        + "does not know: the controller does"
                ),
            ])
        ),
        ("ControllerOfCluster", .object(controllerFields)),
        ("Controller", .object(controllerFields + [SchemaField("timestamp", .count)])),
        (
            "Cluster",
            .object([
                SchemaField("clusterId", .text),
                SchemaField(
                    "version", .count, "how many metadata records are committed: grows with each change"),
                SchemaField("brokers", .list(.named("Broker"))),
                SchemaField("topics", .list(.named("TopicSummary"))),
                SchemaField("controllerLeaderId", .integer, "-1: none is known"),
                SchemaField("totalPartitions", .count),
                SchemaField("controllerInfo", .named("ControllerOfCluster")),
                SchemaField("activeMetadataNodes", .list(.count), "the voters of the quorum"),
            ])
        ),
    ]

    private static let controllerFields = [
        SchemaField("controllerId", .integer, "-1: none is known"),
        SchemaField("controllerUrl", .orNull(.text), "where its REST interface is"),
        SchemaField("controllerTerm", .integer, "the epoch of its leadership"),
    ]

    // MARK: Brokers that others speak for

    private static func register(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        try call.checkController()
        let body = try BodyReader(call.body, fields: ["brokerId", "host", "port", "rack"])
        let id = try body.integer("brokerId", 0...Int64(Int32.max))
        let (host, port) = (try body.text("host"), try body.integer("port", 1...65_535))
        let node = try call.node()
        let (high, low) = SystemRandom.identifier()
        // A cluster that has this feature refuses brokers that do not name it.
        let feature = BrokerRegistrationRequest.Feature(
            name: "eligible.leader.replicas.version", minSupportedVersion: 0, maxSupportedVersion: 1)
        let response = try call.ask(
            BrokerRegistrationRequest(
                brokerID: Int32(id), clusterID: node.clusterID, incarnationID: UniqueID(high: high, low: low),
                listeners: node.listeners.map {
                    .init(name: $0.name, host: host, port: UInt16(port), securityProtocol: 0)
                }, features: [feature], rack: try body.textIfGiven("rack")),
            version: BrokerRegistrationRequest.versions.upperBound)
        try RequestRefusal.check(response.errorCode, subject: "broker \(id)")
        return HTTPAnswer.json(201) { json in
            json.field("brokerId", id)
            json.field("brokerEpoch", response.brokerEpoch)
        }
    }

    private static func heartbeat(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        try call.checkController()
        let id = Int32(call.integer("brokerId"))
        guard let known = try call.node().controller()?.registrations[id] else {
            throw .notFound(
                "There is no broker \(id).", hint: "POST /api/v1/metadata/brokers makes it known.")
        }
        let response = try call.ask(
            BrokerHeartbeatRequest(
                brokerID: id, brokerEpoch: known.epoch, currentMetadataOffset: Offset(Int64.max)),
            version: 1)
        try RequestRefusal.check(response.errorCode, subject: "broker \(id)")
        return HTTPAnswer.json { json in
            json.field("brokerId", id)
            json.field("status", response.isFenced ? "OFFLINE" : "ONLINE")
            json.field("timestamp", call.timestamp)
        }
    }

    // MARK: What the node says

    typealias Broker = DescribeClusterResponse.DescribeClusterBroker

    static func describe(_ call: Call) throws(RequestRefusal) -> DescribeClusterResponse {
        let response = try call.ask(
            DescribeClusterRequest(endpointType: 1, includeFencedBrokers: true), version: 2)
        try RequestRefusal.check(response.errorCode, response.errorMessage, subject: "the cluster")
        return response
    }

    private static func cluster(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let (cluster, quorum) = (try describe(call), try RaftEndpoints.quorum(call))
        let topics = try TopicEndpoints.describeAll(call)
        let counts = try TopicEndpoints.underReplicatedCounts(call)
        let known = try call.node().controller()?.registrations ?? [:]
        let url = try controllerURL(cluster, quorum, call)
        return HTTPAnswer.json { json in
            json.field("clusterId", cluster.clusterID)
            json.field("version", quorum.highWatermark.rawValue)
            json.array("brokers") { json in
                for broker in cluster.brokers { json.object { write(broker, known, call, &$0) } }
            }
            json.array("topics") { json in
                for topic in topics { json.object { TopicEndpoints.writeSummary(topic, counts, &$0) } }
            }
            json.field("controllerLeaderId", quorum.leaderID)
            json.field("totalPartitions", topics.reduce(0) { $0 + $1.partitions.count })
            json.object("controllerInfo") { writeController(url, quorum, &$0) }
            json.array("activeMetadataNodes") { json in
                for voter in quorum.currentVoters { json.value(voter.replicaID) }
            }
        }
    }

    /// Where the controller is a broker too, as clients reach it; else as other nodes do.
    private static func controllerURL(
        _ cluster: DescribeClusterResponse, _ quorum: RaftEndpoints.Quorum, _ call: Call
    ) throws(RequestRefusal) -> String? {
        if let broker = cluster.brokers.first(where: { $0.brokerID == quorum.leaderID }) {
            return "http://\(broker.host):\(broker.port)"
        }
        guard let status = try call.node().controller(), status.leaderID == quorum.leaderID else {
            return nil
        }
        return status.leaderAddress.map { "http://\($0)" }
    }

    private static func writeController(
        _ url: String?, _ quorum: RaftEndpoints.Quorum, _ json: inout JSONText
    ) {
        json.field("controllerId", quorum.leaderID)
        json.field("controllerUrl", url)
        json.field("controllerTerm", quorum.leaderEpoch.rawValue)
    }

    static func write(
        _ broker: Broker, _ known: [Int32: any BrokerFacts], _ call: Call, _ json: inout JSONText
    ) {
        json.field("brokerId", broker.brokerID)
        json.field("host", broker.host)
        json.field("port", broker.port)
        json.field("rack", broker.rack)
        json.field("status", broker.isFenced ? "OFFLINE" : "ONLINE")
        let silence = known[broker.brokerID]?.silentMilliseconds
        json.field("lastHeartbeat", silence.map { call.timestamp - $0 })
    }
}
