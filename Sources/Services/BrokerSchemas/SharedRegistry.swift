internal import Base
internal import RecordFormat
internal import Schemas

/// The parts of a node's registry that several threads use.
final class SharedRegistry: Sendable {
    /// Nil until `_schemas` has been read once. Only workers take this lock, because a replay holds it. They
    /// work on a copy of the value, which costs nothing unless records arrive meanwhile.
    let loaded = Locked<LoadedRegistry?>(nil)
    /// A state that will replace `loaded` when it is complete.
    let loading = Locked<LoadedRegistry?>(nil)
    let metrics = Locked(SchemaMetrics())

    /// Not from a lane.
    var state: RegistryState { loaded.withLock { $0?.state } ?? RegistryState() }
}

/// A term of a leader of `_schemas`. Within one, the log only grows.
struct SchemaLogTerm: Equatable, Sendable {
    /// `.none` while the topic does not exist.
    var topicID = TopicID.none
    var leaderEpoch = LeaderEpoch.none
}

struct LoadedRegistry: Sendable {
    let term: SchemaLogTerm
    var state = RegistryState()
}
