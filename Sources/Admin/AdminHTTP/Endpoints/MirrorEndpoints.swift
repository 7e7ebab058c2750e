internal import Base
public import KafkaProtocol
internal import Mirror
internal import RecordFormat
public import TextFormats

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

extension ManageMirrorResponse.Status {
    /// Writes the fields of the schema `Mirror`.
    public func write(_ json: inout JSONText) {
        json.field("name", name)
        json.field("state", state)
        json.array("options") { json in
            for option in options {
                json.object { json in
                    json.field("name", option.name)
                    json.field("value", option.value)
                }
            }
        }
        json.field("lagRecords", known(lagRecords))
        json.field("lagMs", known(lagMilliseconds))
        json.field("groupCount", groupCount)
        json.field("groupLagMs", known(groupLagMilliseconds))
        for (key, lines) in [("problems", problems), ("blockers", blockers), ("notes", notes)] {
            json.array(key) { json in for line in lines { json.value(line) } }
        }
        json.array("topics") { json in for topic in topics { json.object(topic.write) } }
    }
}

extension ManageMirrorResponse.Topic {
    fileprivate func write(_ json: inout JSONText) {
        json.field("name", name)
        json.field("stage", stage)
        json.field("partitionCount", partitionCount)
        json.field("stoppedCount", stoppedCount)
        json.field("lagRecords", known(lagRecords))
        json.field("lagMs", known(lagMilliseconds))
        json.array("partitions") { json in for partition in partitions { json.object(partition.write) } }
    }
}

extension ManageMirrorResponse.Partition {
    fileprivate func write(_ json: inout JSONText) {
        json.field("partition", partitionIndex)
        json.field("leader", known(Int64(leaderID)))
        json.field("state", state)
        json.field("reason", reason)
        json.field("endOffset", known(endOffset.rawValue))
        json.field("sourceEndOffset", known(sourceEndOffset.rawValue))
        json.field("lagRecords", known(lagRecords))
        json.field("lagMs", known(lagMilliseconds))
        json.field("openTransactions", openTransactions)
    }
}

/// The protocol has -1 for an unknown number.
private func known(_ number: Int64) -> Int64? { number < 0 ? nil : number }
