public import DMQClient
public import RecordFormat

/// Partitions that a command could not read, with the reasons.
public struct Unavailable: Sendable {
    public private(set) var errors: [TopicPartition: ClientError] = [:]

    public init() {}

    public var isEmpty: Bool { errors.isEmpty }

    /// Records why a partition could not be read.
    public mutating func add(_ partition: TopicPartition, _ error: ClientError) { errors[partition] = error }

    /// Separates results from errors.
    public mutating func separateErrors<Value>(_ results: [TopicPartition: Result<Value, ClientError>])
        -> [TopicPartition:
        Value]
    {
        var found: [TopicPartition: Value] = [:]
        for (partition, result) in results {
            switch result {
            case .success(let value): found[partition] = value
            case .failure(let error): errors[partition] = error
            }
        }
        return found
    }

    /// One line for each reason, with all of its partitions.
    public var lines: [String] {
        var places: NameDictionary<Int> = [:]
        var groups: [(reason: String, partitions: [TopicPartition])] = []
        for partition in errors.keys.inOrder() {
            guard let error = errors[partition] else { continue }
            let reason = error.cause
            if let place = places[reason] {
                groups[place].partitions.append(partition)
            } else {
                places[reason] = groups.count
                groups.append((reason, [partition]))
            }
        }
        return groups.map { reason, partitions in
            "not available: \(partitions.map { "\($0)" }.joined(separator: ", ")): \(reason)"
        }
    }
}
