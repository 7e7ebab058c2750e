/// The state of a `FetchOperation`. `next(after:)` is the table of transitions, and `FetchOperation.handle`
/// does what entering a state requires.
enum FetchState: CaseIterable {
    /// The handler adds the partitions of the request.
    case preparing
    /// The lanes that own the partitions are reading them.
    case reading
    /// As `reading`, but a partition has changed meanwhile, and the read may have missed the change.
    case readingStale
    /// The last read found less than `fetch.min.bytes`.
    case waiting
    /// As `waiting`, but records that the read wanted are being loaded into memory. A consumer that has no
    /// other records waits for them beyond its wait time.
    case loading
    /// As `waiting` or `loading`, and queued for another read.
    case woken
    /// The wait time is over, but the follower has all records and offsets. The fetch stays open, because an
    /// empty response would only cause the same request again.
    case idle
    /// As `idle`, and queued for another read.
    case idleWoken
    /// The response is sent, and the object is free for the next fetch.
    case answered
    /// The connection has closed, and the object is free for the next fetch.
    case abandoned

    enum Event: CaseIterable {
        /// All partitions of the request are added.
        case started
        /// A partition has changed, a load or a throttle has ended, or the session has ended the fetch.
        case wakeUp
        /// The lane has reached the fetch in its queue of woken fetches.
        case dequeued
        /// A read has ended with enough bytes, with an error, or after the wait time.
        case readFoundAnswer
        /// A read has ended with too few bytes, and there is time left.
        case readFoundTooLittle
        /// A read has ended with too few bytes, and the fetch may wait for those that are not in memory.
        case readFoundCold
        /// A read has ended after the wait time, with nothing to tell a follower.
        case readFoundCaughtUp
        /// A read has ended, and the connection has closed meanwhile.
        case readFoundClosed
        /// The wait time, the idle time or the time for loads is over.
        case timeUp
        /// The wait time is over, and the last read had nothing to tell a follower.
        case timeUpCaughtUp
        /// The follower has more partitions to ask for, and needs this response first.
        case followerAskedForMore
        case connectionEnded
    }

    /// Nil if the event changes nothing in this state. While lanes read, only the end of the read can finish
    /// the fetch, because they still use its objects.
    @inline(__always)
    func next(after event: Event) -> FetchState? {
        switch (self, event) {
        case (.preparing, .started): .reading

        case (.reading, .wakeUp): .readingStale
        case (.reading, .readFoundAnswer): .answered
        case (.reading, .readFoundTooLittle): .waiting
        case (.reading, .readFoundCold): .loading
        case (.reading, .readFoundCaughtUp): .idle
        case (.reading, .readFoundClosed): .abandoned

        case (.readingStale, .readFoundAnswer), (.readingStale, .readFoundCaughtUp): .answered
        case (.readingStale, .readFoundTooLittle), (.readingStale, .readFoundCold): .woken
        case (.readingStale, .readFoundClosed): .abandoned

        case (.waiting, .wakeUp): .woken
        case (.waiting, .dequeued), (.waiting, .timeUp): .reading
        // No read is needed: any record since the last one would have woken the fetch.
        case (.waiting, .timeUpCaughtUp): .idle
        case (.waiting, .connectionEnded): .abandoned

        case (.loading, .wakeUp): .woken
        case (.loading, .dequeued), (.loading, .timeUp): .reading
        case (.loading, .connectionEnded): .abandoned

        case (.woken, .dequeued), (.woken, .timeUp), (.woken, .timeUpCaughtUp): .reading
        case (.woken, .connectionEnded): .abandoned

        case (.idle, .wakeUp): .idleWoken
        case (.idle, .dequeued): .reading
        case (.idle, .timeUp), (.idle, .followerAskedForMore): .answered
        case (.idle, .connectionEnded): .abandoned

        case (.idleWoken, .dequeued): .reading
        case (.idleWoken, .timeUp), (.idleWoken, .followerAskedForMore): .answered
        case (.idleWoken, .connectionEnded): .abandoned

        default: nil
        }
    }

    /// Whether the fetch is in `FetchService.idleFetches`.
    var isIdle: Bool { self == .idle || self == .idleWoken }
}

/// How much longer a fetch may wait. It only moves down this list.
enum FetchDeadline {
    /// `fetch.max.wait.ms` ends at this moment of the lane's clock.
    case ahead(UInt64)
    /// The next read is answered, unless the fetch becomes idle.
    case passed
    /// The next read is answered: the fetch has been idle already, or its session has ended it.
    case final

    var isAhead: Bool { if case .ahead = self { true } else { false } }
    var isFinal: Bool { if case .final = self { true } else { false } }
}
