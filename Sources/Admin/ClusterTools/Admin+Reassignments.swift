public import DMQClient
public import RecordFormat

extension Admin {
    /// Partitions in one request.
    private static let reassignmentsAtOnce = 1000

    /// Begins any number of reassignments that a command has computed, with as many requests as needed.
    /// - Returns: the errors of the partitions that the controller has refused.
    public func beginReassignments(
        _ targets: [TopicPartition: [Int32]]
    ) async throws(ClientError) -> [TopicPartition: ClientError] {
        var failures: [TopicPartition: ClientError] = [:]
        var rest = targets.keys.inOrder()[...]
        while !rest.isEmpty {
            let part = rest.prefix(Self.reassignmentsAtOnce)
            rest = rest.dropFirst(part.count)
            let results = try await reassign(
                Dictionary(uniqueKeysWithValues: part.map { ($0, targets[$0]) }), isPlacedByHand: false)
            for case (let partition, .failure(let error)) in results { failures[partition] = error }
        }
        return failures
    }
}
