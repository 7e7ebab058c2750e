internal import Base
internal import NodeLinks
internal import RecordFormat

/// An offset to read from, with the leader epoch of the record before it; `none` if that is unknown.
struct FetchPosition: Equatable {
    var offset: Offset
    var epoch: LeaderEpoch
}

/// What a fetcher knows about a partition that it fetches.
struct AssignedPartition {
    /// Nil until the start position is resolved.
    var position: Offset?
    /// The leader epoch of the record before the position; `none` if it is unknown.
    var epoch = LeaderEpoch.none
    /// The topic and the leader epoch in which the log last had the records before the position.
    var validation: (topicID: TopicID, leaderEpoch: LeaderEpoch)?
    var start: StartPosition
    /// Whether a fetch has succeeded.
    var hasFetched = false
    /// The last offset that a look-up had found, and that the log no longer had at the fetch.
    private var expiredStart: Offset?
    /// The position that was not in the log, until the one to continue at is known.
    var lostPosition: Offset?
    /// The leader is being asked for the position, or whether it is valid.
    var isResolving = false
    /// Since when the metadata has had an older leader epoch than the position.
    var isAheadSince: UInt64?
    var retryAt: UInt64 = 0
    /// Grows with each failure until a fetch succeeds.
    var backoff: Backoff?
    /// Not fetched any more: the last error was final.
    var isBroken = false
    var isPaused = false
    /// A replica that is closer than the leader, and until when to read from it (KIP-392).
    var closest: (node: Int32, until: UInt64)?
    /// The end of the records that the reader may get, as of the last response.
    var end: Offset?
    /// The latest error that may pass, and when the partition was last known to be available.
    var outage: (error: ClientError, since: UInt64)?

    /// - Parameter epoch: of the record before a start offset.
    init(_ start: StartPosition, epoch: LeaderEpoch) {
        self.start = start
        if case .offset(let offset) = start { move(to: FetchPosition(offset: offset, epoch: epoch)) }
    }

    mutating func move(to place: FetchPosition) {
        (position, epoch) = (place.offset, place.epoch)
        validation = nil
        isAheadSince = nil
    }

    /// Forgets the position, so that `start` is looked up.
    mutating func restart(at start: StartPosition) {
        (self.start, position, epoch) = (start, nil, .none)
        // The response to a validation that is in flight is ignored.
        isResolving = false
    }

    /// Looks the start up again if retention has come between its look-up and the first fetch. The reader
    /// then gets the same records as if it had begun a moment later.
    mutating func retryStart(expiredAt offset: Offset) -> Bool {
        switch start {
        case .offset, .latest: return false
        case .earliest, .last, .timestamp:
            if hasFetched || exchange(&expiredStart, with: offset) == offset { return false }
            restart(at: start)
            return true
        }
    }

    /// Whether the leader of an epoch may lack records before the position. Epochs of a deleted topic say
    /// nothing about a new one with the same name.
    func mustValidate(_ topicID: TopicID, _ leaderEpoch: LeaderEpoch) -> Bool {
        if epoch.rawValue < 0 || leaderEpoch.rawValue < 0 || epoch == leaderEpoch { return false }
        guard let validation else { return true }
        return validation.topicID == topicID && validation.leaderEpoch != leaderEpoch
    }
}

/// The state of fetching from one broker.
struct FetchSource {
    var session = FetchSession()
    /// A request is in flight.
    var isBusy = false
    var retryAt: UInt64 = 0
    var backoff: Backoff?
    /// Consecutive responses without records that came before the maximum wait time was over.
    var hastyAnswers = 0
}
