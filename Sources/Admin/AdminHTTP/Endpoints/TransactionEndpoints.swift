internal import AdminViews
internal import Base
internal import KafkaProtocol
internal import RecordFormat
internal import TextFormats

/// Transactional IDs and their transactions.
enum TransactionEndpoints {
    private static let id = Parameter.path("id", .text, "the transactional ID")

    static let all = [
        Endpoint(
            "GET", "/api/v1/transactions", "listTransactions",
            "The transactional IDs of the cluster, those with an open transaction first.",
            answer: .json(
                .object([
                    SchemaField("transactions", .list(.named("Transaction"))),
                    SchemaField("missingBrokers", .list(.count), "the IDs that they coordinate are missing"),
                    SchemaField("isComplete", .boolean, "false: there are more than \(limit)"),
                ])), run: list),
        Endpoint(
            "GET", "/api/v1/transactions/{id}", "getTransaction", "A transactional ID and its transaction.",
            parameters: [id], answer: .json(.named("Transaction")), refusals: [404], run: show),
        Endpoint(
            "POST", "/api/v1/transactions/{id}/abort", "abortTransaction",
            "Aborts the open transaction, and fences its producer.", parameters: [id],
            answer: .json(.named("Transaction")), refusals: [404, 409], run: abort),
    ]

    static let schemas: [(String, Schema)] = [
        (
            "Transaction",
            .object([
                SchemaField("transactionalId", .text),
                SchemaField("state", .text, "Ongoing, CompleteCommit, ..."),
                SchemaField("producerId", .integer), SchemaField("producerEpoch", .integer),
                SchemaField("coordinator", .count), SchemaField("timeoutMs", .integer),
                SchemaField("startedAt", .orNull(.integer), "milliseconds since 1970; null: none is open"),
                SchemaField("partitions", .list(.named("GroupPartition"))),
            ])
        )
    ]

    private typealias Transaction = (coordinator: Int32, state: DescribeTransactionsResponse.TransactionState)

    /// Transactional IDs in one list.
    private static let limit = 1000
    private static let ongoing = "Ongoing"

    private static func isOpen(_ state: String) -> Bool { state == ongoing || state.hasPrefix("Prepare") }

    /// Asks this node, which checks the caller's permissions, and the others for the IDs that it does not
    /// coordinate.
    /// - Returns: the answers for the IDs, errors included, and the brokers that have not answered.
    private static func describe(
        _ ids: [String], _ call: Call
    ) throws(RequestRefusal) -> (found: [Transaction], missing: [Int32]) {
        let ownID = try call.node().nodeID
        let own = try call.ask(DescribeTransactionsRequest(transactionalIDs: ids), version: 0)
            .transactionStates
        var found: [Transaction] = own.filter { $0.errorCode != .notCoordinator }.map { (ownID, $0) }
        let elsewhere = own.filter { $0.errorCode == .notCoordinator }.map(\.transactionalID)
        if elsewhere.isEmpty { return (found, []) }
        let others = try call.askOthers(DescribeTransactionsRequest(transactionalIDs: elsewhere), version: 0)
        for (broker, response) in others.answers {
            let states = response.transactionStates.filter { $0.errorCode != .notCoordinator }
            let shown = try call.describable(topics: states.flatMap(\.topics).map(\.topic))
            for var state in states {
                state.topics.removeAll { !shown.contains($0.topic) }
                found.append((broker, state))
            }
        }
        return (found, others.missing)
    }

    private static func list(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        var request = ListTransactionsRequest()
        // The console asks every few seconds, and a cluster may have millions of IDs.
        request.unknownTaggedFields = [IdleLimitField.make(Int64(limit + 1))]
        let own = try call.ask(request, version: 0)
        try RequestRefusal.check(own.errorCode, subject: "transactions")
        let others = try call.askOthers(request, version: 0)
        let listed = own.transactionStates + others.answers.flatMap(\.response.transactionStates)
        let open = NameSet(listed.filter { isOpen($0.transactionState) }.map(\.transactionalID))
        let all = open.sorted() + NameSet(listed.map(\.transactionalID)).subtracting(open).sorted()
        // One request cannot ask for the permissions of all IDs, and only the first are shown.
        var ids: [String] = []
        for start in stride(from: 0, to: all.count, by: limit) where ids.count <= limit {
            let batch = Array(all[start...].prefix(limit))
            let shown = try call.describable(transactionalIDs: batch)
            ids += batch.filter { shown.contains($0) }
        }
        let (found, silent) = try describe(Array(ids.prefix(limit)), call)
        let described = NameDictionary<Transaction>(
            found.filter { $0.state.errorCode == .none }.map { ($0.state.transactionalID, $0) },
            uniquingKeysWith: { first, _ in first })
        let failed = others.answers.filter { $0.response.errorCode != .none }.map(\.broker)
        let missing = Set<Int32>(others.missing + silent + failed).sorted()
        return HTTPAnswer.json { json in
            json.objects("transactions", ids.compactMap { described[$0] }, write)
            json.array("missingBrokers") { json in for id in missing { json.value(id) } }
            json.field("isComplete", all.count <= limit)
        }
    }

    private static func find(_ id: String, _ call: Call) throws(RequestRefusal) -> Transaction {
        let (found, missing) = try describe([id], call)
        guard let transaction = found.first else {
            // Before the first transaction no broker is a coordinator.
            let mayExist = try call.node().hasTopic(.transactionState) || !missing.isEmpty
            let code: ErrorCode = mayExist ? .coordinatorNotAvailable : .transactionalIDNotFound
            throw RequestRefusal(code, nil, subject: "transactional ID \(id)")
        }
        try RequestRefusal.check(transaction.state.errorCode, subject: "transactional ID \(id)")
        return transaction
    }

    private static func show(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let transaction = try find(call.text("id"), call)
        return HTTPAnswer.json { write(transaction, &$0) }
    }

    /// Begins a new producer epoch, as a successor of the producer would. The coordinator then aborts the
    /// transaction in all its partitions. The request is not repeated: it might fence a real successor.
    private static func abort(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let id = call.text("id")
        let (coordinator, state) = try find(id, call)
        guard state.transactionState == ongoing else {
            throw RequestRefusal(
                409, "invalid_txn_state", "Transactional ID \(id) is in the state \(state.transactionState).",
                hint: "Only a transaction in the state \(ongoing) can be aborted.")
        }
        let request = InitProducerIDRequest(
            transactionalID: id, transactionTimeoutMilliseconds: state.transactionTimeoutMilliseconds)
        var code = try call.ask(request, version: 4).errorCode
        if code == .notCoordinator {
            let others = try call.askOthers(version: 4) { broker -> InitProducerIDRequest? in
                broker == coordinator ? request : nil
            }
            code = others.answers.first?.response.errorCode ?? .requestTimedOut
        }
        // This error means that the coordinator is writing the markers.
        if code != .concurrentTransactions {
            try RequestRefusal.check(code, subject: "transactional ID \(id)")
        }
        return try show(call)
    }

    private static func write(_ transaction: Transaction, _ json: inout JSONText) {
        let state = transaction.state
        json.field("transactionalId", state.transactionalID)
        json.field("state", state.transactionState)
        json.field("producerId", state.producerID.rawValue)
        json.field("producerEpoch", state.producerEpoch.rawValue)
        json.field("coordinator", transaction.coordinator)
        json.field("timeoutMs", state.transactionTimeoutMilliseconds)
        json.field("startedAt", isOpen(state.transactionState) ? state.transactionStartTimeMilliseconds : nil)
        let partitions = state.topics.flatMap { topic in
            topic.partitions.map { TopicPartition(topic: topic.topic, partition: $0) }
        }
        GroupEndpoints.write(partitions, "partitions", &json)
    }
}
