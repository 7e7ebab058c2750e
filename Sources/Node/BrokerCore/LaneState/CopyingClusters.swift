internal import Base
package import ClusterMetadata
package import KafkaProtocol
internal import RecordFormat

/// The topics that mirrors of other clusters copy. A mirror has no group, but it asks one broker for the
/// settings of its topics every 5 to 30 s. Any thread.
package struct CopyingClusters: Sendable {
    private let visits = Locked<[TopicID: (cluster: String, expiry: UInt64)]>([:])

    private static let memoryMilliseconds: Int64 = 120_000
    private static let longestID = 64

    /// Remembers the request of a mirror, or answers the question for such requests.
    /// - Parameter now: in monotonic nanoseconds.
    package func serve(
        _ request: DescribeConfigsRequest, _ response: inout DescribeConfigsResponse,
        _ metadata: MetadataImage,
        now: UInt64
    ) {
        let asking = AskingClusterField.text(in: request.unknownTaggedFields).map {
            String(decoding: $0.utf8.prefix(Self.longestID), as: UTF8.self)
        }
        guard asking != nil || CopyingClusterQuestionField.isPresent(in: request.unknownTaggedFields) else {
            return
        }
        visits.withLock { visits in
            visits = visits.filter { $0.value.expiry > now }
            for (index, result) in response.results.enumerated() where result.errorCode == .none {
                guard result.resourceType == ConfigurationResourceType.topic.rawValue,
                    let id = metadata.topics[result.resourceName]?.id
                else { continue }
                if let asking {
                    visits[id] = (asking, now.adding(milliseconds: Self.memoryMilliseconds))
                } else if let visit = visits[id] {
                    response.results[index].unknownTaggedFields = [
                        CopyingClusterField.make(text: visit.cluster)
                    ]
                }
            }
        }
    }
}
