import KafkaProtocol
import LogStorage
import RecordFormat

// The records that brokers write to their own topics. The version of a key says what the record is about:
//
//   __consumer_offsets   0, 1           a committed offset
//                        2              a classic group
//                        3...8, 16      consumer groups, see ConsumerGroupText
//                        10...15        share groups, see ShareGroupText
//                        17, 19...23    streams groups, see StreamsGroupText
//   __transaction_state  0              a transactional ID

extension InternalTopic {
    /// Nil when the log at `logPath` is of no such topic, by its directory's name.
    init?(logPath: String) {
        // A snapshot of the metadata log, wherever it lies.
        if logPath.hasSuffix(".checkpoint") {
            self = .clusterMetadata
            return
        }
        let directory = LogLayout.parent(of: logPath)
        let name = directory.split(separator: "/").last.map(String.init) ?? directory
        guard let parsed = LogLayout.parse(directoryName: name) else { return nil }
        self.init(name: parsed.partition.topic)
    }

    /// What a record says, nil where it is not understood: then its bytes are shown.
    func fields(of record: Record) -> [DumpField]? {
        if self == .clusterMetadata { return Self.metadataFields(of: record) }
        guard let key = record.key, let version = Self.version(of: key) else { return nil }
        switch (self, version) {
        case (.consumerOffsets, 0...1):
            return Self.decoded(record, value: Self.offsetFields) { (key: OffsetCommitKey) in
                [
                    DumpField("group", key.group), DumpField("topic", key.topic),
                    DumpField("partition", key.partition),
                ]
            }
        case (.consumerOffsets, 2):
            return Self.decoded(record, value: Self.groupFields) { (key: GroupMetadataKey) in
                [DumpField("group", key.group)]
            }
        case (.consumerOffsets, 3...8), (.consumerOffsets, 16):
            return Self.consumerGroupFields(of: record, version)
        case (.consumerOffsets, 10...15), (.shareGroupState, 0...1):
            return Self.shareGroupFields(key: key, value: record.value, version)
        case (.consumerOffsets, 17...23):
            return Self.streamsGroupFields(key: key, value: record.value, version)
        case (.transactionState, 0):
            return Self.decoded(record, value: Self.transactionFields) { (key: TransactionLogKey) in
                [DumpField("transactionalId", key.transactionalID)]
            }
        default: return nil
        }
    }

    /// Keys and values begin with their versions.
    private static func version(of bytes: [UInt8]) -> Int16? {
        bytes.count < 2 ? nil : Int16(bytes[0]) &<< 8 | Int16(bytes[1])
    }

    private static func decoded<Key: Message, Value: Message>(
        _ record: Record, value valueFields: (Value, _ version: Int16) -> [DumpField],
        key keyFields: (Key) -> [DumpField]
    ) -> [DumpField]? {
        guard let keyBytes = record.key, let key = try? Key(decodingVersioned: keyBytes.span.bytes) else {
            return nil
        }
        let name = DumpField("key", .object(keyFields(key)))
        guard let bytes = record.value else { return [name, DumpField("value", .null)] }
        guard let version = version(of: bytes), let value = try? Value(decodingVersioned: bytes.span.bytes)
        else { return nil }
        return [
            name, DumpField("value", .object([DumpField("version", version)] + valueFields(value, version))),
        ]
    }

    private static func text(_ text: String?) -> DumpValue { text.map(DumpValue.text) ?? .null }

    private static func offsetFields(_ value: OffsetCommitValue, _ version: Int16) -> [DumpField] {
        var fields = [DumpField("offset", value.offset)]
        if version >= 3 { fields.append(DumpField("leaderEpoch", value.leaderEpoch.rawValue)) }
        fields.append(DumpField("metadata", value.metadata))
        fields.append(DumpField("commitTimestamp", Timestamp(value.commitTimestamp)))
        if version == 1 { fields.append(DumpField("expireTimestamp", Timestamp(value.expireTimestamp))) }
        if value.topicID != .none { fields.append(DumpField("topicId", value.topicID.description)) }
        return fields
    }

    private static func groupFields(_ value: GroupMetadataValue, _ version: Int16) -> [DumpField] {
        var fields = [
            DumpField("protocolType", value.protocolType), DumpField("generation", value.generation),
            DumpField("protocol", text(value.protocol)), DumpField("leader", text(value.leader)),
        ]
        if version >= 2 {
            fields.append(DumpField("currentStateTimestamp", Timestamp(value.currentStateTimestamp)))
        }
        let members = value.members.map { member -> DumpValue in
            var fields = [DumpField("memberId", member.memberID)]
            if version >= 3 { fields.append(DumpField("groupInstanceId", text(member.groupInstanceID))) }
            fields += [DumpField("clientId", member.clientID), DumpField("clientHost", member.clientHost)]
            if version >= 1 { fields.append(DumpField("rebalanceTimeout", member.rebalanceTimeout)) }
            fields += [
                DumpField("sessionTimeout", member.sessionTimeout),
                DumpField("subscriptionByteCount", member.subscription.count),
                DumpField("assignmentByteCount", member.assignment.count),
            ]
            return .object(fields)
        }
        return fields + [DumpField("members", .list(members))]
    }

    private static let transactionStates = [
        "Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead",
        "PrepareEpochFence",
    ]

    private static func transactionFields(_ value: TransactionLogValue, _: Int16) -> [DumpField] {
        let status = Int(value.transactionStatus)
        let state = transactionStates.indices.contains(status) ? transactionStates[status] : "\(status)"
        let topics = value.transactionPartitions?.map { entry -> DumpValue in
            let numbers = entry.partitionIDs.map { DumpValue.integer(Int64($0)) }
            return .object([DumpField("topic", entry.topic), DumpField("partitions", .list(numbers))])
        }
        var fields = [
            DumpField("producerId", value.producerID.rawValue),
            DumpField("producerEpoch", value.producerEpoch.rawValue),
            DumpField("timeoutMs", value.transactionTimeoutMilliseconds),
            DumpField("state", state),
            DumpField("partitions", topics.map(DumpValue.list) ?? .null),
            DumpField("lastUpdateTimestamp", Timestamp(value.transactionLastUpdateTimestampMilliseconds)),
            DumpField("startTimestamp", Timestamp(value.transactionStartTimestampMilliseconds)),
        ]
        // Tagged fields are stored only if they differ from their defaults.
        let (previous, next) = (value.previousProducerID.rawValue, value.nextProducerID.rawValue)
        if previous != -1 { fields.append(DumpField("previousProducerId", previous)) }
        if next != -1 { fields.append(DumpField("nextProducerId", next)) }
        if value.clientTransactionVersion != 0 {
            fields.append(DumpField("clientTransactionVersion", value.clientTransactionVersion))
        }
        return fields
    }
}
