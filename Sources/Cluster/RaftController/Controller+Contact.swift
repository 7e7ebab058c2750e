internal import Base
internal import RaftConsensus

extension Controller {
    /// The nodes that have fetched the metadata log within `time`, and this one; empty unless it leads. Nodes
    /// fetch several times a second, so this is more recent than their heartbeats.
    public func nodesHeard(within time: Duration) -> Set<Int32> {
        guard let description = quorum.description else { return [] }
        let now = Duration.nanoseconds(Int64(clamping: timeSource.monotonicNanoseconds()))
        let heard = (description.voters + description.observers).filter { replica in
            replica.lastFetch.map { now - $0 <= time } ?? false
        }
        return Set(heard.map(\.key.id))
    }
}
