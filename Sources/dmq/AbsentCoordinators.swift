import DMQClient
import RecordFormat

/// Tells that a list of groups or transactions is incomplete: while a coordinator is down, no other broker
/// knows its groups.
enum AbsentCoordinators {
    static let ofGroups = InternalTopic.consumerOffsets.name
    static let ofTransactions = InternalTopic.transactionState.name

    /// - Parameters:
    ///   - topic: the topic with the state of the coordinators.
    ///   - subject: the listed things.
    ///   - failures: brokers that did not respond.
    /// - Returns: whether the list is complete.
    static func complain(
        _ admin: Admin, topic: String, _ subject: String, _ failures: [(broker: Int32, error: ClientError)]
    ) async throws -> Bool {
        for (broker, error) in failures {
            Program.complain("\(subject) of broker \(broker) are not listed: \(error)")
        }
        if !failures.isEmpty { return false }
        // Without the topic there were never any.
        guard case .success(let found)? = try await admin.describeTopics([topic])[topic] else { return true }
        let count = found.partitions.filter { $0.leader == nil }.count
        if count == 0 { return true }
        Program.complain(
            "\(subject) of \(count) in \(found.partitions.count) coordinators are not listed, because their"
                + " broker is down; see dmq broker list")
        return false
    }
}
