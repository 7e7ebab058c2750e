public import DMQClient
internal import RecordFormat

/// Tells that a list of groups or transactions is incomplete: while a coordinator is down, no other broker
/// knows its groups.
public enum AbsentCoordinators {
    public static let ofGroups = InternalTopic.consumerOffsets.name
    public static let ofTransactions = InternalTopic.transactionState.name

    /// Warns of each reason why a list is incomplete.
    /// - Parameters:
    ///   - topic: the topic with the state of the coordinators.
    ///   - subject: the listed things.
    ///   - failures: brokers that did not respond.
    /// - Returns: whether the list is complete.
    public static func report(
        _ admin: Admin, topic: String, _ subject: String, _ failures: [(broker: Int32, error: ClientError)],
        to warn: (String) -> Void
    ) async throws -> Bool {
        for (broker, error) in failures {
            warn("\(subject) of broker \(broker) are not listed: \(error)")
        }
        if !failures.isEmpty { return false }
        // Without the topic there were never any.
        guard case .success(let found)? = try await admin.describeTopics([topic])[topic] else { return true }
        let count = found.partitions.filter { $0.leader == nil }.count
        if count == 0 { return true }
        warn(
            "\(subject) of \(count) in \(found.partitions.count) coordinators are not listed, because their"
                + " broker is down; see dmq broker list")
        return false
    }

    /// The same for work that needs the whole list: throws the reasons.
    public static func refuse(
        _ admin: Admin, topic: String, _ subject: String, _ failures: [(broker: Int32, error: ClientError)]
    ) async throws {
        var reasons: [String] = []
        if try await report(admin, topic: topic, subject, failures, to: { reasons.append($0) }) { return }
        throw CommandFailure(reasons.joined(separator: "; "))
    }
}
