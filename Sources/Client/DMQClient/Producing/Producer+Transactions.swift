internal import RecordFormat

/// A transaction that is under way. Everything that its producer sends belongs to it.
public struct ProducerTransaction: Sendable {
    let producer: Producer

    /// Commits the offsets after all records that the consumer has returned, including the one that its
    /// reader has at the moment, with the transaction. The consumer must not commit by itself: set
    /// `commitMilliseconds` to nil.
    /// - Throws: also if another member may have the partitions. The transaction has to be aborted then.
    public func sendOffsets(of consumer: GroupConsumer) async throws(ClientError) {
        try await sendOffsets(try await consumer.readPositions(), of: consumer)
    }

    /// Commits offsets of a group with the transaction: for each partition the offset of the next record to
    /// read.
    /// - Throws: as for all offsets.
    public func sendOffsets(
        _ offsets: [TopicPartition: Offset], of consumer: GroupConsumer
    ) async throws(ClientError) {
        if offsets.isEmpty { return }
        let transactions = try producer.requireTransactions()
        let (member, groupID) = (consumer.member, consumer.configuration.groupID)
        let commits = consumer.consumer.commits(offsets)
        let _: Bool = try await producer.client.perform { _, completion in
            transactions.send(commits, of: groupID, member.identity, to: member.coordinator) {
                completion($0.map { true })
            }
        }
    }
}

extension Producer {
    /// Runs `body` in a transaction, which needs a `transactionalID`. The transaction is committed when all
    /// records that `body` has sent are acknowledged. If `body` throws, or a record fails, it is aborted:
    /// consumers with `readCommitted` see all of its records or none.
    ///
    ///     try await producer.withTransaction { transaction in
    ///         try await producer.enqueue(topic: "invoices", key: nil, value: invoice)
    ///         try await transaction.sendOffsets(of: consumer)
    ///     }
    ///
    /// One transaction at a time.
    /// - Throws: what `body` throws; `transactionAborted` if it can be repeated; `producerFenced` if another
    ///   producer has taken the transactional ID over; `transactionUncertain` if it may be committed or
    ///   aborted.
    @discardableResult
    public func withTransaction<Value>(
        isolation actor: isolated (any Actor)? = #isolation,
        _ body: (ProducerTransaction) async throws -> Value
    ) async throws -> Value {
        let transactions = try requireTransactions()
        try accumulator.beginTransaction()
        defer { accumulator.endTransaction() }
        let sender = self.sender
        let _: Bool = try await client.perform { _, completion in
            transactions.begin { result in
                completion(
                    result.map { identity in
                        sender.setIdentity(identity)
                        return true
                    })
            }
        }
        accumulator.openTransaction()
        do {
            let value = try await body(ProducerTransaction(producer: self))
            accumulator.closeTransaction()
            await waitForRecords()
            let _: Bool = try await client.perform { _, completion in
                transactions.commit { completion($0.map { true }) }
            }
            return value
        } catch {
            accumulator.closeTransaction()
            // The next transaction finds out how this one has ended.
            if case .transactionUncertain? = error as? ClientError { throw error }
            try await abort(transactions)
            throw error
        }
    }

    /// - Throws: if another producer has the transactional ID.
    private func abort(_ transactions: ProducerTransactions) async throws(ClientError) {
        let sender = self.sender
        let _: Bool = try await client.perform { _, completion in
            // Records that were not sent yet need not be.
            transactions.fail(
                .transactionAborted(transactionalID: transactions.id, reason: "it is being aborted"))
            sender.pump()
            completion(.success(true))
        }
        await waitForRecords()
        let _: Bool = try await client.perform { _, completion in
            transactions.abort { completion($0.map { true }) }
        }
    }

    /// Waits until all records are acknowledged or have failed. `transactions` knows about failures.
    private func waitForRecords() async {
        do throws(ClientError) { try await flush() } catch {}
    }

    func requireTransactions() throws(ClientError) -> ProducerTransactions {
        if let transactions = sender.transactions { return transactions }
        throw .configuration(
            setting: "transactional ID", value: "missing",
            reason: "transactions need one, which stays the same")
    }
}
