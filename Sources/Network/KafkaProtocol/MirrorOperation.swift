/// What a `ManageMirrorRequest` asks for. Each operation may be repeated when its outcome is unknown.
public enum MirrorOperation: Int8, Sendable, CaseIterable {
    case describe = 0
    case create = 1
    case alter = 2
    case pause = 3
    /// Ends a pause, calls off a promotion that still waits, and checks stopped partitions again.
    case resume = 4
    case delete = 5
    case promote = 6
    case failOver = 7
    /// The first step of a reversal: creates a mirror of topics that exist, and makes them read-only.
    case adopt = 8
    /// Its second step: truncates those topics, which then follow.
    case cut = 9
}

/// The values of `ManageMirrorResponse.Status.state`.
public enum MirrorState: String, Sendable, CaseIterable {
    case following, paused, promoting, promoted, reversing
}

/// How far a mirrored topic is. Clients can write to it only in the last stage.
public enum MirrorStage: String, Sendable, CaseIterable {
    /// A former source waits until the records that it must give up are saved.
    case fenced
    /// Its leaders truncate their logs.
    case cutting
    case following
    /// It follows until it has all records of a source that is no longer written.
    case draining
    /// Nothing more is copied, and the replicas agree on the end.
    case stopping
    /// The ends are stored, and open transactions are aborted.
    case aborting
    case promoted
}

/// What the leader of a mirrored partition does.
public enum MirrorPartitionState: String, Sendable, CaseIterable {
    /// It looks for the source's leader, or compares its last batch with the source's.
    case connecting
    case copying
    /// An error keeps it from copying, and it tries again.
    case retrying
    /// The source has other records. It does not try again.
    case stopped
    /// The mirror is paused, or the topic's stage copies nothing.
    case idle
    /// No leader has answered.
    case unknown
}
