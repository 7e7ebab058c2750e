internal import ClusterMetadata
internal import RecordFormat
internal import Replication
internal import Settings

extension ReplicaSelector {
    /// The in-sync follower in `rack` that has the most records, and of several such the one that got them
    /// last. As in Kafka, a follower has to have the consumer's next record, or to be about to get it.
    /// - Parameters:
    ///   - isUploaded: the record is in tiered storage, from where every follower can serve it.
    ///   - rackOf: the rack of a broker that the consumer can reach, by node ID; nil for all others.
    /// - Returns: nil if the consumer is to stay with the leader.
    static func nearest(
        to rack: String, from fetchOffset: Offset, isUploaded: Bool = false, _ followers: [FollowerStatus],
        rackOf: (Int32) -> String?
    ) -> Int32? {
        let candidates = followers.filter { follower in
            guard follower.isInSync, let end = follower.logEndOffset, let start = follower.logStartOffset
            else { return false }
            return (isUploaded || start <= fetchOffset) && fetchOffset <= end
                && rackOf(follower.nodeID) == rack
        }
        let best = candidates.max { left, right in
            if left.logEndOffset != right.logEndOffset {
                return left.logEndOffset ?? .zero < right.logEndOffset ?? .zero
            }
            if left.lag != right.lag {
                return left.lag ?? .seconds(Int64.max) > right.lag ?? .seconds(Int64.max)
            }
            return left.nodeID < right.nodeID
        }
        return best?.nodeID
    }
}
