import KafkaProtocol

/// The client whose reactions a simulated producer has. They are those of `Sender` and `TransactionManager`
/// in Kafka 4.3, and of `rdkafka_request.c` in librdkafka 2.
enum ProducerLibrary: CaseIterable {
    case java, librdkafka

    /// Whether the client sends a batch again after this error of Produce, apart from those about sequences.
    func retries(after error: ErrorCode) -> Bool {
        switch self {
        case .java: error.isRetriable || error == .concurrentTransactions
        case .librdkafka:
            [
                .unknownTopicOrPartition, .leaderNotAvailable, .notLeaderOrFollower, .brokerNotAvailable,
                .replicaNotAvailable, .coordinatorNotAvailable, .notCoordinator, .coordinatorLoadInProgress,
                .kafkaStorageError, .requestTimedOut, .notEnoughReplicas, .notEnoughReplicasAfterAppend,
                .corruptMessage,
            ].contains(error)
        }
    }

    var produceVersions: ClosedRange<Int16> { self == .java ? 12...13 : 9...10 }
}
