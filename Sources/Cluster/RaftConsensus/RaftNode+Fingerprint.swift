/// Access to a node's internal state, for the test that explores all reachable states of small quorums. That
/// test must recognize states that it has already visited.
@_spi(Canaries) extension RaftNode {
    /// The fetch request that is in flight, if any.
    public var awaitedRequest: RequestNumber? { fetching.inFlight?.request }

    /// The number of queued effects, such as those that wait for a write of the election state.
    public var heldEffectCount: Int { effects.effects.count }

    /// Hashes all state that determines the node's next steps, except times and sequence numbers.
    public func hashState(into hasher: inout Hasher) {
        hasher.combine(promise)
        hasher.combine(role)
        hasher.combine(highWatermark)
        hasher.combine(fault)
        hasher.combine(ballot)
        hasher.combine(hasHeardFromLeader)
        hasher.combine(doubtsLeader)
        hasher.combine(leaderLoss)
        hasher.combine(givenWayCount)
        hasher.combine(committedElsewhere)
        hasher.combine(lostLogEnd)
        hasher.combine(download)
        hasher.combine(interruptedDownload)
        hasher.combine(fetching.inFlight == nil)
        hasher.combine(fetching.needsPromptAnswer)
        hasher.combine(leadership?.epochStart)
        hasher.combine(leadership?.progress.mapValues(\.endOffset))
        log.hashPlaces(into: &hasher)
        effects.hashContent(into: &hasher)
    }
}

extension RaftLogView {
    /// Hashes the log's offsets, epochs, snapshot and voter sets. Omits the sequence numbers of log changes,
    /// so that otherwise equal states have the same hash.
    func hashPlaces(into hasher: inout Hasher) {
        hasher.combine(startOffset)
        hasher.combine(end)
        hasher.combine(syncedEndOffset)
        hasher.combine(snapshot)
        hasher.combine(epochs)
        hasher.combine(votersHistory)
        hasher.combine(unsynced.map(\.endOffset))
    }
}

extension EffectQueue {
    /// Hashes the queued effects. Omits the sequence numbers of writes and requests, so that otherwise equal
    /// states have the same hash.
    func hashContent(into hasher: inout Hasher) {
        hasher.combine(awaited == nil)
        for effect in effects {
            switch effect {
            case .persist(let promise, _): hasher.combine(promise)
            case .append(let batches, _): hasher.combine(batches)
            case .truncate(let offset, _): hasher.combine(offset)
            case .resetLog(let id, _): hasher.combine(id)
            case .send(let message):
                hasher.combine(message.receiver)
                hasher.combine(message.body)
            default: hasher.combine(effect)
            }
        }
    }
}
