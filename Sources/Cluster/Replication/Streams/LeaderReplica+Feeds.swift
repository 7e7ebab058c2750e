internal import Base
internal import LogStorage
internal import RecordFormat

// A follower's reports on a stream name no epochs. They count because its join was checked like a fetch, and
// because the slot ends with anything that could change the result of that check:
//
// - another leader epoch, the end of the leadership, a move to another lane, or a truncation by a mirror
// - another broker epoch of the follower, its removal from the in-sync replicas, or a later fetch of it
extension LeaderReplica {
    /// - Returns: false if the follower has to fetch.
    func beginFeed(_ feed: ReplicaFeed, slot: Int, _ join: StreamJoin, brokerEpoch: Int64, now: Duration)
        -> Bool
    {
        let progress = FollowerProgress(
            nodeID: feed.nodeID, brokerEpoch: brokerEpoch, fetchOffset: join.offsets.logEnd,
            syncedEndOffset: join.offsets.syncedEnd, logStartOffset: join.offsets.logStart,
            lastFetchedEpoch: join.lastFetchedEpoch, requestNumber: join.requestNumber)
        guard join.topicID == topicID, join.leaderEpoch == leaderEpoch else { return false }
        do { if try takeProgress(progress, now: now) != nil { return false } } catch { return false }
        guard endReason == nil, inSync.committed.contains(feed.nodeID),
            let index = followerIndex(of: feed.nodeID), !followers[index].isOvertaken(progress)
        else { return false }
        // A truncation ends all feeds, so no range outlives its records.
        if followers.allSatisfy({ $0.feed == nil }) { relayed = nil }
        followers[index].feed = (feed, slot)
        return true
    }

    func takeProgress(_ offsets: StreamOffsets, of nodeID: Int32, now: Duration) {
        guard endReason == nil, let index = followerIndex(of: nodeID), followers[index].counts else {
            invariantFailed("\(partition): only a leader feeds, and only its in-sync followers")
        }
        followers[index].recordOffsets(
            offsets, leaderEndOffset: log.writtenEndOffset, isSynced: isSynced, now: now)
        replicasAdvanced()
        lowWatermarkAdvanced()
    }

    func endFeed(to nodeID: Int32) { if let index = followerIndex(of: nodeID) { followers[index].endFeed() } }

    func endFeeds() { for index in followers.indices { followers[index].endFeed() } }

    @inline(__always)
    func forEachFeed(_ body: (ReplicaFeed, _ slot: Int) -> Void) {
        var index = 0
        while index < followers.count {
            if let (feed, slot) = followers[index].feed { body(feed, slot) }
            index += 1
        }
    }
}
