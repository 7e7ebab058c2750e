internal import Base
internal import LogStorage
internal import RecordFormat

/// Consecutive batches of a partition that a `RecordRelay` carries once for several followers.
public final class RelayedRange {
    /// The node IDs of those followers.
    public let followers: [Int32]
    /// The relay notes here where it keeps the range.
    public var place = (object: 0, piece: 0)
    fileprivate var offsets: Range<Offset>
    /// Nil while the relay works on the range.
    fileprivate var references: [RecordReference]?
    fileprivate var mayGrow = true
    private weak var leader: LeaderReplica?

    fileprivate init(_ offsets: Range<Offset>, of leader: LeaderReplica) {
        self.offsets = offsets
        self.leader = leader
        followers = leader.followers.filter(\.takesReferences).map(\.nodeID)
    }

    /// - Parameter references: one for each of `followers`; none after a failure.
    public func finish(_ references: [RecordReference]) {
        invariant(self.references == nil, "the relay finishes the offsets \(offsets) twice")
        invariant(
            references.isEmpty || references.count == followers.count,
            "the relay has \(references.count) references for the followers \(followers)")
        (self.references, mayGrow) = (references, false)
        leader?.forEachFeed { $0.queue($1) }
    }
}

/// The end of a leader's log, as far as it was given to the relay and a follower may still need it.
final class RelayedRanges {
    /// What a feed does about the records that its follower needs next.
    enum Step {
        case wait
        case send(RecordReference, endOffset: Offset)
        case sendDirectly
    }

    /// Each range begins where the previous one ends.
    private var ranges = Backlog<RelayedRange>()

    /// Gives the relay all written records that it does not have yet.
    /// - Parameters:
    ///   - offset: where to begin if no follower awaits a range.
    ///   - read: returns the batches from an offset on; nil if they cannot be read now.
    /// - Returns: false if a read has failed.
    func passOn(
        from offset: Offset, of leader: LeaderReplica, to relay: any RecordRelay, read: (Offset) -> LogSlice?
    ) -> Bool {
        while let end = ranges.first?.offsets.upperBound,
            !leader.followers.contains(where: { $0.takesReferences && $0.logEndOffset < end })
        { _ = ranges.removeFirst() }
        var start = ranges.last?.offsets.upperBound ?? offset
        while start < leader.log.writtenEndOffset {
            guard let batches = read(start), batches.nextOffset > start else { return false }
            if let last = ranges.last, last.mayGrow, relay.extend(last, by: batches) {
                invariant(last.references == nil, "the offsets \(last.offsets) grow after their upload")
                last.offsets = last.offsets.lowerBound..<batches.nextOffset
            } else {
                let range = RelayedRange(start..<batches.nextOffset, of: leader)
                ranges.append(range)
                relay.send(batches, as: range)
            }
            start = batches.nextOffset
        }
        return true
    }

    func step(from offset: Offset, for nodeID: Int32) -> Step {
        let number = (0..<ranges.count).last { ranges[$0].offsets.lowerBound <= offset }
        if let range = number.map({ ranges[$0] }), range.offsets.lowerBound == offset,
            let index = range.followers.firstIndex(of: nodeID)
        {
            guard let references = range.references else { return .wait }
            if !references.isEmpty { return .send(references[index], endOffset: range.offsets.upperBound) }
        }
        // The follower is sent the log up to its end, so the next range has to begin there.
        ranges.last?.mayGrow = false
        return .sendDirectly
    }
}

extension RemoteReplica {
    fileprivate var takesReferences: Bool { feed?.0.takesReferences == true }
}
