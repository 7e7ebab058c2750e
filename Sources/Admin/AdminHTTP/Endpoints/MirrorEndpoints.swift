internal import AdminViews
internal import Base
internal import KafkaProtocol
internal import Mirror
internal import RecordFormat
internal import TextFormats

/// The mirrors of which this cluster is the target.
enum MirrorEndpoints {
    static let all = [
        Endpoint(
            "GET", "/api/v1/mirrors", "listMirrors", "The mirrors with their topics, lags and problems.",
            parameters: [
                .query("name", .text, "only this mirror"),
                .query(
                    "partitions", .choice(["true", "false"]), standard: "false", "true: lists them too"),
            ], answer: .json(.named("Mirrors")), refusals: [404]
        ) { call throws(RequestRefusal) in
            let request = ManageMirrorRequest(
                name: call.textIfGiven("name") ?? "",
                includesPartitions: call.textIfGiven("partitions") == "true")
            let response = try call.ask(request, version: 0)
            if response.errorCode == .resourceNotFound {
                throw RequestRefusal.notFound(
                    "There is no mirror \(request.name).", hint: "GET /api/v1/mirrors lists them.")
            }
            try RequestRefusal.check(response.errorCode, response.errorMessage, subject: "the cluster")
            return HTTPAnswer.json { json in
                json.array("mirrors") { json in for mirror in response.mirrors { json.object(mirror.write) } }
            }
        }
    ]

    private static let lagRecords = SchemaField(
        "lagRecords", .orNull(.count), "offsets that the copy lacks; null if unknown")
    private static let lagTime = SchemaField(
        "lagMs", .orNull(.count), "the time since the copy had all records")

    static let schemas: [(String, Schema)] = [
        ("Mirrors", .object([SchemaField("mirrors", .list(.named("Mirror")))])),
        (
            "Mirror",
            .object([
                SchemaField("name", .text),
                SchemaField("state", .choice(MirrorState.allCases.map(\.rawValue))),
                SchemaField("options", .list(.named("MirrorOption")), "without client properties"),
                lagRecords, lagTime,
                SchemaField("groupCount", .count),
                SchemaField("groupLagMs", .orNull(.count), "since their offsets were compared"),
                SchemaField("problems", .list(.text)),
                SchemaField("blockers", .list(.text), "what a promotion waits for"),
                SchemaField("notes", .list(.text)), SchemaField("topics", .list(.named("MirrorTopic"))),
            ])
        ),
        ("MirrorOption", .object([SchemaField("name", .text), SchemaField("value", .text)])),
        (
            "MirrorTopic",
            .object([
                SchemaField("name", .text),
                SchemaField("stage", .choice(MirrorStage.allCases.map(\.rawValue))),
                SchemaField("partitionCount", .count), SchemaField("stoppedCount", .count), lagRecords,
                lagTime,
                SchemaField("partitions", .list(.named("MirrorPartition"))),
            ])
        ),
        (
            "MirrorPartition",
            .object([
                SchemaField("partition", .count), SchemaField("leader", .orNull(.count)),
                SchemaField("state", .choice(MirrorPartitionState.allCases.map(\.rawValue))),
                SchemaField("reason", .orNull(.text)),
                SchemaField("endOffset", .orNull(.count), "of the copied records"),
                SchemaField("sourceEndOffset", .orNull(.count), "when the source last answered"), lagRecords,
                lagTime,
                SchemaField("openTransactions", .count, "after a failover: those that it has aborted"),
            ])
        ),
    ]
}
