internal import Base
internal import KafkaProtocol
public import RecordFormat

/// A transactional ID in a list.
public struct TransactionListing: Hashable, Sendable {
    public let id: String
    public let producerID: ProducerID
    /// `Ongoing`, `CompleteCommit`, ...
    public let state: String
    /// The broker that manages it.
    public let coordinator: Int32
}

/// A transactional ID with its transaction.
public struct TransactionDescription: Hashable, Sendable {
    public let id: String
    public let state: String
    public let producerID: ProducerID
    public let producerEpoch: ProducerEpoch
    public let timeoutMilliseconds: Int32
    /// The start of the transaction in milliseconds since the Unix epoch; nil if none is open.
    public let startTimestamp: Int64?
    /// The partitions that the transaction has written to.
    public let partitions: [TopicPartition]
    public let coordinator: Int32
}

/// A producer in the state of a partition.
public struct ProducerDescription: Hashable, Sendable {
    public let partition: TopicPartition
    public let producerID: ProducerID
    public let producerEpoch: ProducerEpoch
    /// The epoch of the coordinator that ended the last transaction; nil before the first one.
    public let coordinatorEpoch: Int32?
    public let lastSequence: SequenceNumber
    /// The time of the last batch, in milliseconds since the Unix epoch.
    public let lastTimestamp: Int64
    /// The first offset of the open transaction; nil if none is open.
    public let transactionStart: Offset?
}

extension Admin {
    // MARK: Transactions

    /// All transactional IDs of the cluster, by name.
    ///
    /// - Parameters:
    ///   - states: only transactions in one of these states; empty for all.
    ///   - producerIDs: only transactions of one of these producers; empty for all.
    public func listTransactions(
        states: [String] = [], producerIDs: [ProducerID] = []
    ) async throws(ClientError) -> BrokerAnswers<TransactionListing> {
        let brokers = try await describeCluster().brokers.filter { !$0.isFenced }.map(\.id)
        var answers = try await collect(from: brokers) { (admin, broker) throws(ClientError) in
            try await admin.ask(
                ListTransactionsRequest(
                    stateFilters: states, producerIDFilters: producerIDs.map(\.rawValue)),
                to: .node(broker), versions: 0...1,
                refusal: { response, name in
                    Self.failure(.listTransactions, name, "transactions", response.errorCode, nil)
                },
                { response, _ in
                    response.transactionStates.map {
                        TransactionListing(
                            id: $0.transactionalID, producerID: $0.producerID, state: $0.transactionState,
                            coordinator: broker)
                    }
                })
        }
        answers.found.sort { $0.id < $1.id }
        return answers
    }

    /// Describes a transactional ID and its transaction.
    public func describeTransaction(_ id: String) async throws(ClientError) -> TransactionDescription {
        try await askForAnswer(
            DescribeTransactionsRequest(transactionalIDs: [id]),
            to: .coordinator(of: .transaction(id), asking: preferredBroker),
            refusal: { response, broker in
                Self.failure(
                    .describeTransactions, broker, "transactional ID \(id)",
                    response.transactionStates.first?.errorCode ?? .unknownServerError, nil)
            },
            { answer in
                let state = answer.body.transactionStates.first
                return TransactionDescription(
                    id: id, state: state?.transactionState ?? "", producerID: state?.producerID ?? .none,
                    producerEpoch: state?.producerEpoch ?? .none,
                    timeoutMilliseconds: state?.transactionTimeoutMilliseconds ?? 0,
                    startTimestamp: state.flatMap {
                        $0.transactionStartTimeMilliseconds >= 0 ? $0.transactionStartTimeMilliseconds : nil
                    },
                    partitions: (state?.topics ?? []).flatMap { topic in
                        topic.partitions.map { TopicPartition(topic: topic.topic, partition: $0) }
                    }, coordinator: answer.nodeID ?? -1)
            })
    }

    /// Makes the coordinator abort a transaction and refuse its producer. Does not wait for the markers.
    package func fenceProducer(of transaction: TransactionDescription) async throws(ClientError) {
        var request = InitProducerIDRequest.newProducer
        request.transactionalID = transaction.id
        request.transactionTimeoutMilliseconds = transaction.timeoutMilliseconds
        let _: Bool = try await ask(
            request, to: .coordinator(of: .transaction(transaction.id), asking: preferredBroker),
            refusal: { response, broker in
                if response.errorCode == .concurrentTransactions { return nil }
                return Self.failure(
                    InitProducerIDRequest.apiKey, broker, "transactional ID \(transaction.id)",
                    response.errorCode, nil)
            }, { _, _ in true })
    }

    // MARK: Producers of partitions

    /// The producers in the state of partitions, by ID.
    public func describeProducers(
        of partitions: [TopicPartition]
    ) async throws(ClientError) -> [TopicPartition: Result<[ProducerDescription], ClientError>] {
        try await askLeaders(of: partitions) { (admin, partitions, leader) throws(ClientError) in
            try await admin.describeProducers(of: partitions, at: leader)
        }
    }

    private func describeProducers(
        of partitions: [TopicPartition], at leader: Int32
    ) async throws(ClientError) -> [TopicPartition: Result<[ProducerDescription], ClientError>] {
        let byTopic = NameDictionary(grouping: partitions, by: \.topic).sorted { $0.key < $1.key }
        let request = DescribeProducersRequest(
            topics: byTopic.map { .init(name: $0, partitionIndexes: $1.map(\.partition)) })
        return try await ask(request, to: .node(leader)) { response, broker in
            var results: [TopicPartition: Result<[ProducerDescription], ClientError>] = [:]
            for topic in response.topics {
                for found in topic.partitions {
                    let partition = TopicPartition(topic: topic.name, partition: found.partitionIndex)
                    results[partition] = outcome(
                        .describeProducers, broker, "\(partition)", found.errorCode, found.errorMessage
                    ).map {
                        found.activeProducers.map { ProducerDescription($0, partition) }
                            .sorted { $0.producerID.rawValue < $1.producerID.rawValue }
                    }
                }
            }
            return results
        }
    }

    /// Aborts a transaction on one partition without its coordinator. Only for transactions that no
    /// coordinator knows, because the coordinator may be committing any other one.
    public func abortTransaction(
        of producerID: ProducerID, epoch: ProducerEpoch, coordinatorEpoch: Int32,
        on partition: TopicPartition
    ) async throws(ClientError) {
        let leader = try Self.leader(of: partition, try await client.topic(partition.topic))
        let _: Bool = try await ask(
            WriteTxnMarkersRequest(markers: [
                .init(
                    producerID: producerID, producerEpoch: epoch, transactionResult: false,
                    topics: [.init(name: partition.topic, partitionIndexes: [partition.partition])],
                    coordinatorEpoch: coordinatorEpoch)
            ]), to: .node(leader), versions: 0...1,
            refusal: { response, broker in
                Self.failure(
                    .writeTxnMarkers, broker, "\(partition)",
                    response.markers.first?.topics.first?.partitions.first?.errorCode ?? .unknownServerError,
                    nil)
            }, { _, _ in true })
    }

    static func leader(
        of partition: TopicPartition, _ topic: TopicDescription
    ) throws(ClientError) -> Int32 {
        guard let described = topic.partitions.first(where: { $0.partition == partition.partition }) else {
            throw .unknownPartition(
                topic: partition.topic, partition: partition.partition,
                reason: "it has \(topic.partitions.count) partitions")
        }
        guard let leader = described.leader else { throw described.missingLeader(of: partition.topic) }
        return leader
    }
}

extension ProducerDescription {
    fileprivate init(_ producer: DescribeProducersResponse.ProducerState, _ partition: TopicPartition) {
        self.init(
            partition: partition, producerID: producer.producerID,
            producerEpoch: ProducerEpoch(Int16(clamping: producer.producerEpoch)),
            coordinatorEpoch: producer.coordinatorEpoch >= 0 ? producer.coordinatorEpoch : nil,
            lastSequence: SequenceNumber(producer.lastSequence), lastTimestamp: producer.lastTimestamp,
            transactionStart: producer.currentTxnStartOffset >= .zero ? producer.currentTxnStartOffset : nil)
    }
}
