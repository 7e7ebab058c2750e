internal import Base
public import KafkaProtocol
internal import NodeLinks
public import RecordFormat

extension Admin {
    /// The log directories of brokers with their replicas.
    /// - Parameter broker: nil for all brokers. Then a broker that is offline is a failure of its own.
    public func describeLogDirectories(
        broker: Int32? = nil
    ) async throws(ClientError) -> BrokerAnswers<LogDirectoryDescription> {
        if let broker {
            var answers = BrokerAnswers<LogDirectoryDescription>()
            answers.found = try await describeLogDirectories(at: broker)
            return answers
        }
        let brokers = try await describeCluster(includesFenced: true).brokers
        var answers = try await collect(
            from: brokers.filter { !$0.isFenced }.map(\.id)
        ) { (admin, broker) throws(ClientError) in
            try await admin.describeLogDirectories(at: broker)
        }
        for broker in brokers where broker.isFenced {
            answers.failures.append((broker.id, .offline(broker: broker.id)))
        }
        return answers
    }

    private func describeLogDirectories(
        at broker: Int32
    ) async throws(ClientError) -> [LogDirectoryDescription] {
        try await ask(
            DescribeLogDirsRequest(topics: nil), to: .node(broker),
            refusal: { response, name in
                Self.failure(.describeLogDirs, name, "log directories", response.errorCode, nil)
            },
            { response, _ in
                LogDirectoryDescription.all(in: response, broker: broker).sorted { $0.path < $1.path }
            })
    }

    /// Moves replicas of a broker to another of its log directories. The response comes when the broker has
    /// begun to copy; `describeLogDirectories` shows how far it is.
    public func moveReplicas(
        _ partitions: [TopicPartition], of broker: Int32, to path: String
    ) async throws(ClientError) -> [TopicPartition: Result<Void, ClientError>] {
        let byTopic = NameDictionary(grouping: partitions, by: \.topic).sorted { $0.key < $1.key }
        let request = AlterReplicaLogDirsRequest(dirs: [
            .init(path: path, topics: byTopic.map { .init(name: $0, partitions: $1.map(\.partition)) })
        ])
        return try await ask(request, to: .node(broker)) { response, name in
            var results: [TopicPartition: Result<Void, ClientError>] = [:]
            for topic in response.results {
                for found in topic.partitions {
                    let partition = TopicPartition(topic: topic.topicName, partition: found.partitionIndex)
                    results[partition] = outcome(
                        .alterReplicaLogDirs, name, "\(partition)", found.errorCode, nil)
                }
            }
            return results
        }
    }
}

extension LogDirectoryDescription {
    /// The directories in a broker's response, in its order.
    @_spi(Commands) public static func all(in response: DescribeLogDirsResponse, broker: Int32) -> [Self] {
        let store = RemoteStorageReport(response.unknownTaggedFields)
        return response.results.map { Self($0, broker: broker, store: store) }
    }

    init(
        _ result: DescribeLogDirsResponse.DescribeLogDirsResult, broker: Int32,
        store: RemoteStorageReport? = nil
    ) {
        remoteStorage = store.map(RemoteStorageDescription.init)
        self.broker = broker
        path = result.logDir
        fault =
            result.errorCode == .none ? nil : "\(result.errorCode.name): \(result.errorCode.message)"
        totalByteCount = result.totalBytes < 0 ? nil : result.totalBytes
        usableByteCount = result.usableBytes < 0 ? nil : result.usableBytes
        strayByteCount = result.strayByteCount
        load = Load(DiskLoadField.numbers(in: result.unknownTaggedFields))
        trouble = result.troubleCode.flatMap { Trouble(rawValue: $0) }
        lostRecordCount = result.lostRecordCount
        replicas = result.topics.flatMap { topic in
            topic.partitions.map {
                Replica(
                    partition: TopicPartition(topic: topic.name, partition: $0.partitionIndex),
                    byteCount: $0.partitionSize, offsetLag: $0.offsetLag, isFuture: $0.isFutureKey,
                    remote: RemoteLogReport($0.unknownTaggedFields).map(RemoteLogDescription.init))
            }
        }.sorted {
            ($0.partition.topic, $0.partition.partition) < ($1.partition.topic, $1.partition.partition)
        }
    }
}
