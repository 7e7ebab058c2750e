import Base
public import DMQClient
internal import KafkaProtocol
import SystemIO

extension Admin {
    /// A silent broker costs this much.
    private static let spreadMilliseconds: Int64 = 2_000
    private static let pollMilliseconds: Int64 = 10

    /// Waits briefly until all brokers know new topics, because the next command may ask any of them.
    public func waitUntilKnown(topics: [String]) async {
        let admin = within(milliseconds: Self.spreadMilliseconds)
        guard !topics.isEmpty, let brokers = try? await admin.describeCluster().brokers else { return }
        var pausesLeft = Self.spreadMilliseconds / Self.pollMilliseconds
        for broker in brokers where !broker.isFenced {
            while pausesLeft > 0, await admin.asking(broker: broker.id).lacksAny(of: topics) {
                pausesLeft -= 1
                Pause().wait(nanoseconds: .nanoseconds(milliseconds: Self.pollMilliseconds))
            }
        }
    }

    private func lacksAny(of topics: [String]) async -> Bool {
        guard let found = try? await describeTopics(topics) else { return false }
        for case .failure(let error) in found.values where error.code == .unknownTopicOrPartition {
            return true
        }
        return false
    }
}
