import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Security

/// Something that clients name, with requests that store a small number under a name and find it again.
struct NamedThing: Sendable {
    let write: @Sendable (BrokerClient, _ name: String, _ number: Int) throws -> Void
    /// All numbers that the broker gives for the name.
    let read: @Sendable (BrokerClient, _ name: String) throws -> [Int]

    static let all: [(kind: String, thing: NamedThing)] = [
        ("group", group), ("transactional ID", transactionalID), ("member ID", member(isStatic: false)),
        ("instance ID", member(isStatic: true)), ("SCRAM user", scramUser),
        ("quota of a user", quota("user")),
        ("quota of a client ID", quota("client-id")),
        ("settings of a group", setting(32, "consumer.session.timeout.ms")),
        ("subscription to metrics", setting(16, "interval.ms")),
        ("resource of an ACL", entry(.literal) { ($0, "User:a") }),
        ("prefix of an ACL", entry(.prefixed) { ($0, "User:b") }),
        ("principal of an ACL", entry(.literal) { ("any", "User:\($0)") }), ("key", key), ("lease", lease),
        ("rack", rack),
    ]

    /// Added to numbers that are stored as time-outs or iterations.
    private static let base = 50_000

    private static let group = NamedThing { client, name, number in
        let partitions = [
            OffsetCommitRequest.OffsetCommitRequestPartition(committedOffset: Offset(Int64(number)))
        ]
        _ = try client.ask(
            OffsetCommitRequest(
                groupID: name, generationIDOrMemberEpoch: -1,
                topics: [.init(name: "events", partitions: partitions)]), version: 8)
    } read: { client, name in
        try client.ask(OffsetFetchRequest(groups: [.init(groupID: name, topics: nil)]), version: 8)
            .groups.flatMap(\.topics).flatMap(\.partitions).map { Int($0.committedOffset.rawValue) }
    }

    private static let transactionalID = NamedThing { client, name, number in
        _ = try client.ask(
            InitProducerIDRequest(
                transactionalID: name, transactionTimeoutMilliseconds: Int32(base + number)),
            version: 4)
    } read: { client, name in
        try client.ask(DescribeTransactionsRequest(transactionalIDs: [name]), version: 0).transactionStates
            .filter { $0.errorCode == .none }.map { Int($0.transactionTimeoutMilliseconds) - base }
    }

    private static func member(isStatic: Bool) -> NamedThing {
        NamedThing { client, name, number in
            _ = try client.ask(
                ConsumerGroupHeartbeatRequest(
                    groupID: "\(isStatic)", memberID: isStatic ? "m\(number)" : name, memberEpoch: 0,
                    instanceID: isStatic ? name : nil, rackID: "\(number)",
                    rebalanceTimeoutMilliseconds: 60_000,
                    subscribedTopicNames: ["events"], topicPartitions: []), version: 1)
        } read: { client, name in
            try client.ask(ConsumerGroupDescribeRequest(groupIDs: ["\(isStatic)"]), version: 1)
                .groups.flatMap(\.members)
                .filter { ($0.instanceID ?? $0.memberID).utf8.elementsEqual(name.utf8) }
                .compactMap { Int($0.rackID ?? "") }
        }
    }

    private static let scramUser = NamedThing { client, name, number in
        let credential = AlterUserScramCredentialsRequest.ScramCredentialUpsertion(
            name: name, mechanism: 1, iterations: Int32(4096 + number), salt: [1],
            saltedPassword: [UInt8](repeating: 1, count: 32))
        _ = try client.ask(AlterUserScramCredentialsRequest(upsertions: [credential]), version: 0)
    } read: { client, name in
        try client.ask(DescribeUserScramCredentialsRequest(users: [.init(name: name)]), version: 0)
            .results.flatMap(\.credentialInfos).map { Int($0.iterations) - 4096 }
    }

    private static func quota(_ type: String) -> NamedThing {
        NamedThing { client, name, number in
            let entry = AlterClientQuotasRequest.EntryData(
                entity: [.init(entityType: type, entityName: name)],
                ops: [.init(key: "producer_byte_rate", value: Double(number))])
            _ = try client.ask(AlterClientQuotasRequest(entries: [entry]), version: 1)
        } read: { client, name in
            let request = DescribeClientQuotasRequest(components: [.init(entityType: type, match: name)])
            return try (client.ask(request, version: 1).entries ?? []).flatMap(\.values).map { Int($0.value) }
        }
    }

    private static func setting(_ type: Int8, _ key: String) -> NamedThing {
        NamedThing { client, name, number in
            let resource = IncrementalAlterConfigsRequest.AlterConfigsResource(
                resourceType: type, resourceName: name, configs: [.init(name: key, value: "\(base + number)")]
            )
            _ = try client.ask(IncrementalAlterConfigsRequest(resources: [resource]), version: 1)
        } read: { client, name in
            let request = DescribeConfigsRequest(resources: [
                .init(resourceType: type, resourceName: name, configurationKeys: [key])
            ])
            return try client.ask(request, version: 4).results.flatMap(\.configs)
                .compactMap { Int($0.value ?? "") }.map { $0 - base }.filter { (0...9).contains($0) }
        }
    }

    /// The number is the last digit of the entry's host.
    private static func entry(
        _ kind: AccessControlEntry.Pattern.Kind,
        _ names: @escaping @Sendable (String) -> (group: String, principal: String)
    ) -> NamedThing {
        let (type, read) = (ResourceType.group.rawValue, AccessOperation.read.rawValue)
        return NamedThing { client, name, number in
            let creation = CreateACLsRequest.ACLCreation(
                resourceType: type, resourceName: names(name).group, resourcePatternType: kind.rawValue,
                principal: names(name).principal, host: "10.0.0.\(number)", operation: read,
                permissionType: AccessControlCode.allowed)
            _ = try client.ask(CreateACLsRequest(creations: [creation]), version: 3)
        } read: { client, name in
            let request = DescribeACLsRequest(
                resourceTypeFilter: type, resourceNameFilter: names(name).group,
                patternTypeFilter: AccessControlCode.matchingPattern, principalFilter: names(name).principal,
                hostFilter: nil, operation: read, permissionType: AccessControlCode.allowed)
            return try client.ask(request, version: 3).resources.flatMap(\.aCLs)
                .compactMap { Int($0.host.suffix(1)) }
        }
    }

    /// The number is the last digit of the ID of a broker in the rack. It stays fenced, and has no host.
    private static let rack = NamedThing { client, name, number in
        var request = BrokerRegistrationRequest(
            brokerID: Int32(10 + number),
            clusterID: try client.ask(DescribeClusterRequest(), version: 0).clusterID)
        request.incarnationID = UniqueID(high: 2, low: UInt64(number))
        request.listeners = [.init(name: "PLAINTEXT", host: "", port: 1)]
        request.logDirs = [DirectoryID(UniqueID(high: 3, low: UInt64(number)))]
        request.features = ClusterFeature.supported.map {
            .init(
                name: $0.key, minSupportedVersion: $0.value.lowerBound,
                maxSupportedVersion: $0.value.upperBound)
        }
        request.rack = name
        _ = try client.ask(request, version: 4)
    } read: { client, name in
        try client.ask(DescribeClusterRequest(includeFencedBrokers: true), version: 2).brokers
            .filter { $0.rack?.utf8.elementsEqual(name.utf8) == true }.map { Int($0.brokerID) - 10 }
    }

    static let key = NamedThing { client, name, number in
        _ = try client.ask(
            CoordinateRequest(operation: CoordinateOperation.putKey.rawValue, name: name, value: "\(number)"),
            version: 0)
    } read: { client, name in
        try client.ask(
            CoordinateRequest(operation: CoordinateOperation.readKeys.rawValue, name: name), version: 0
        )
        .keys.compactMap { Int($0.value) }
    }

    /// The number is the name of the session that holds it.
    private static let lease = NamedThing { client, name, number in
        let begin = CoordinateRequest(
            operation: CoordinateOperation.beginSession.rawValue, name: "\(number)",
            sessionTimeoutMilliseconds: 600_000)
        for session in try client.ask(begin, version: 0).sessions {
            _ = try client.ask(
                CoordinateRequest(
                    operation: CoordinateOperation.acquireLease.rawValue, sessionID: session.sessionID,
                    name: name),
                version: 0)
        }
    } read: { client, name in
        try client.ask(
            CoordinateRequest(operation: CoordinateOperation.readLease.rawValue, name: name), version: 0
        )
        .leases.compactMap { Int($0.sessionName) }
    }
}
