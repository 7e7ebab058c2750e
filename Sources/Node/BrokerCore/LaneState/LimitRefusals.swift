package import KafkaProtocol
package import RaftController

/// The latest requests of a lane that a limit has refused, for health. Times are on the lane's clock.
package struct LimitRefusals {
    package var fullGroup: (api: APIKey?, time: UInt64)?
    /// By the names of internal topics.
    package private(set) var topics: [String: (reason: String, time: UInt64)] = [:]

    /// Ignores what passes by itself, such as an election.
    package mutating func noteCreation(of topic: String, _ refusal: CommandRefusal, now: UInt64) {
        guard InternalTopics.contains(topic),
            [.policyViolation, .invalidReplicationFactor].contains(refusal.code)
        else { return }
        topics[topic] = (refusal.message, now)
    }
}
