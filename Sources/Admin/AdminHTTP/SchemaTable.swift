/// Values that several answers have.
enum SchemaTable {
    static let all: [(String, Schema)] =
        [
            (
                "Error",
                .object([
                    SchemaField("error", .text, "a name for programs"),
                    SchemaField("message", .text, "what was wrong, with the value"),
                    SchemaField("hint", .text, "what to do"),
                    SchemaField(
                        "mayBeWritten", .boolean, isOptional: true,
                        "only for writes: the records may be in the log, so a repetition can store "
                            + "them twice; without it none of them is written"),
                    SchemaField("record", .count, isOptional: true, "the index of the record at fault"),
                    SchemaField("part", .choice(["key", "value"]), isOptional: true),
                    SchemaField("pointer", .text, isOptional: true, "the field that does not fit (RFC 6901)"),
                    SchemaField("line", .count, isOptional: true, "where the part is no JSON, from 1"),
                    SchemaField("column", .count, isOptional: true, "in bytes, from 1"),
                    SchemaField("problems", .list(.named("Problem")), isOptional: true, "why a node waits"),
                ])
            )
        ] + Array(families.joined())

    private static let families: [[(String, Schema)]] = [
        ClusterEndpoints.schemas, TopicEndpoints.schemas, RecordEndpoints.schemas, RecordJSON.schemas,
        ReplicationEndpoints.schemas, RaftEndpoints.schemas, GroupEndpoints.schemas, CoordinationJSON.schemas,
        SessionEndpoints.schemas, LeaseEndpoints.schemas, KeyEndpoints.schemas, OverviewEndpoints.schemas,
        UsageEndpoints.schemas, SearchEndpoints.schemas, LagEndpoints.schemas, GroupOffsetEndpoints.schemas,
        SettingEndpoints.schemas, PlacementEndpoints.schemas, RejectionEndpoints.schemas,
        ScrubEndpoints.schemas, TrafficEndpoints.schemas, ClientEndpoints.schemas,
        BalanceEndpoints.schemas, MirrorEndpoints.schemas, HistoryEndpoints.schemas, UserEndpoints.schemas,
        AccessControlEndpoints.schemas, QuotaEndpoints.schemas, TransactionEndpoints.schemas,
        TopicGroupEndpoints.schemas, KeyedWriteEndpoints.schemas, LoginEndpoints.schemas,
        QueueEndpoints.schemas,
    ]
}
