internal import AdminViews
internal import Base
@_spi(Commands) internal import DMQClient
internal import KafkaProtocol
internal import TextFormats

/// The balancer: its plan, and orders to it. Each route answers with the status.
enum BalanceEndpoints {
    private static let moves = Parameter.query(
        "moves", .integer(0...10_000), standard: "100", "the most moves to list")

    private static func flag(_ name: String, _ summary: String) -> Parameter {
        .query(name, .choice(["true", "false"]), standard: "false", summary)
    }

    static let all = [
        endpoint(.describe, "", "getBalance", "What the balancer moves, why, and what holds it up."),
        endpoint(
            .start, "/start", "startBalance", "Balances now, also if the balancer is off or paused.",
            [
                flag("load", "true: also copies replicas to even out traffic and sizes"),
                flag("dryRun", "true: returns the plan, and changes nothing"),
            ]),
        endpoint(.pause, "/pause", "pauseBalance", "Begins no more moves. Running copies go on."),
        endpoint(.resume, "/resume", "resumeBalance", "Ends a pause."),
        endpoint(.cancel, "/cancel", "cancelBalance", "Reverts the balancer's running copies, and pauses."),
        endpoint(
            .release, "/release", "releasePlacements", "Lets the balancer move partitions placed by hand.",
            [.query("topic", .text, "without it all topics")]),
    ]

    static let schemas: [(String, Schema)] = [
        (
            "Balance",
            .object([
                SchemaField(
                    "state", .choice(BalancerState.allCases.map(\.rawValue)),
                    "waiting: goes on by itself; blocked: needs an operator"),
                SchemaField("includesLoad", .boolean, "replicas are also copied to even out the load"),
                SchemaField("moveCount", .count, "running and planned"), SchemaField("runningCount", .count),
                SchemaField("remainingBytes", .count), SchemaField("remainingMs", .orNull(.count)),
                SchemaField("copyBytesPerSecond", .count, "of all copies together"),
                SchemaField("throttleBytesPerSecond", .orNull(.count), "what each broker may receive"),
                SchemaField("placedByHandCount", .count, "partitions that the balancer leaves alone"),
                SchemaField("changedCount", .count, "partitions that this request has reverted or released"),
                SchemaField(
                    "moves", .list(.named("BalanceMove")), "running ones first, then the most urgent"),
                SchemaField("blockers", .list(.named("BalanceBlocker"))),
                SchemaField("brokers", .list(.named("BalanceBroker"))),
            ])
        ),
        (
            "BalanceMove",
            .object([
                SchemaField("topic", .text), SchemaField("partition", .count),
                SchemaField("action", .text, "leader, lane, directory or copy"),
                SchemaField("reason", .text, "such as lost-broker, drain or new-broker"),
                SchemaField("source", .integer, "a broker"), SchemaField("target", .integer, "a broker"),
                SchemaField("sourcePlace", .orNull(.text), "a lane or a log directory"),
                SchemaField("targetPlace", .orNull(.text)), SchemaField("bytes", .count),
                SchemaField("remainingBytes", .count), SchemaField("isRunning", .boolean),
            ])
        ),
        (
            "BalanceBlocker",
            .object([
                SchemaField("cause", .text, "a name for programs, such as no-space"),
                SchemaField("reason", .orNull(.text), "of the moves that are held up"),
                SchemaField("partitionCount", .count), SchemaField("message", .text),
                SchemaField("remedy", .text),
            ])
        ),
        (
            "BalanceBroker",
            .object([
                SchemaField("brokerId", .count), SchemaField("rack", .orNull(.text)),
                SchemaField("state", .choice(BalancedBrokerState.allCases.map(\.rawValue))),
                SchemaField("detail", .orNull(.text), "more about the state, in words"),
                SchemaField("isDraining", .boolean), SchemaField("replicaCount", .count),
                SchemaField("leaderCount", .count), SchemaField("bytes", .count),
                SchemaField("bytesInPerSecond", .count), SchemaField("bytesOutPerSecond", .count),
                SchemaField("plannedReplicaCount", .count, "after the moves"),
                SchemaField("plannedLeaderCount", .count), SchemaField("plannedBytes", .count),
            ])
        ),
    ]

    private static func endpoint(
        _ operation: BalanceOperation, _ path: String, _ name: String, _ summary: String,
        _ parameters: [Parameter] = []
    ) -> Endpoint {
        Endpoint(
            operation == .describe ? "GET" : "POST", "/api/v1/balance" + path, name, summary,
            parameters: parameters + [moves], answer: .json(.named("Balance")),
            refusals: operation == .release ? [404] : []
        ) { call throws(RequestRefusal) in
            // A body that is ignored could turn a dry run into a real one.
            if !call.body.isEmpty { _ = try BodyReader(call.body, fields: []) }
            var request = BalanceRequest(
                operation: operation.rawValue, includesLoad: call.textIfGiven("load") == "true",
                validateOnly: call.textIfGiven("dryRun") == "true")
            request.maxMoves = Int32(call.integer("moves"))
            request.topics = call.textIfGiven("topic").map { [$0] }
            let status = try ask(request, call)
            return HTTPAnswer.json { BalanceStatus(status).write(&$0) }
        }
    }

    static func ask(_ request: BalanceRequest, _ call: Call) throws(RequestRefusal) -> BalanceResponse {
        let response = try call.ask(request, version: 0)
        try RequestRefusal.check(response.errorCode, response.errorMessage, subject: "the balancer")
        return response
    }
}
