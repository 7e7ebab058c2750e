internal import Base
internal import BrokerCore
internal import Coordinators
internal import KafkaProtocol
internal import RecordFormat

/// Questions about transactions to other brokers.
extension PeerLinks {
    /// Has another broker write the marker that ends a transaction to partitions that it leads.
    ///
    /// - Parameter reply: called once, on this lane, with a code for each partition.
    func writeMarkers(
        _ end: TransactionEnd, to partitions: [TopicPartition], at peer: PeerBroker, _ use: Use,
        reply: @escaping ([ErrorCode]) -> Void
    ) {
        let request = WriteTxnMarkersRequest(markers: [
            WriteTxnMarkersRequest.WritableTxnMarker(
                producerID: end.producer.id, producerEpoch: end.producer.epoch,
                transactionResult: end.isCommit,
                topics: partitions.byTopic.map {
                    WriteTxnMarkersRequest.WritableTxnMarkerTopic(
                        name: $0.topic, partitionIndexes: $0.numbers)
                }, coordinatorEpoch: end.coordinatorEpoch,
                transactionVersion: Int8(clamping: end.transactionVersion))
        ])
        ask(request, of: peer.id, at: peer.address, use, milliseconds: Self.answerMilliseconds) {
            var codes: [TopicPartition: ErrorCode] = [:]
            if case .success(let answer) = $0 {
                for topic in answer.body.markers.flatMap(\.topics) {
                    for one in topic.partitions {
                        codes[TopicPartition(topic: topic.name, partition: one.partitionIndex)] =
                            one.errorCode
                    }
                }
            }
            reply(partitions.map { codes[$0] ?? .notLeaderOrFollower })
        }
    }

    /// Asks the transaction coordinator on another broker about partitions of a transaction.
    ///
    /// - Parameters:
    ///   - adds: adds the partitions to the transaction; otherwise verifies that it includes them.
    ///   - done: called once, on this lane, with a code for each partition.
    func askCoordinator(
        at peer: PeerBroker, about what: TransactionPartitions, adds: Bool,
        done: @escaping ([ErrorCode]) -> Void
    ) {
        let request = AddPartitionsToTxnRequest(transactions: [
            AddPartitionsToTxnRequest.AddPartitionsToTxnTransaction(
                transactionalID: what.transactionalID, producerID: what.producer.id,
                producerEpoch: what.producer.epoch, verifyOnly: !adds,
                topics: what.partitions.byTopic.map {
                    AddPartitionsToTxnRequest.AddPartitionsToTxnTopic(name: $0.topic, partitions: $0.numbers)
                })
        ])
        ask(request, of: peer.id, at: peer.address, .partitions, milliseconds: Self.answerMilliseconds) {
            if case .success(let answer) = $0 {
                self.noteRefusal(answer.body.errorCode, of: .addPartitionsToTxn)
            }
            guard case .success(let answer) = $0, answer.body.errorCode == .none else {
                return done(what.partitions.map { _ in .coordinatorNotAvailable })
            }
            var codes: [TopicPartition: ErrorCode] = [:]
            for topic in answer.body.resultsByTransaction.flatMap(\.topicResults) {
                for one in topic.resultsByPartition {
                    codes[TopicPartition(topic: topic.name, partition: one.partitionIndex)] =
                        one.partitionErrorCode
                }
            }
            done(what.partitions.map { codes[$0] ?? .unknownServerError })
        }
    }
}

extension [TopicPartition] {
    /// The numbers of the partitions by topic, both in ascending order of names and of the list.
    fileprivate var byTopic: [(topic: String, numbers: [Int32])] {
        NameDictionary(grouping: self, by: \.topic).sorted { $0.key < $1.key }
            .map { (topic: $0.key, numbers: $0.value.map(\.partition)) }
    }
}
