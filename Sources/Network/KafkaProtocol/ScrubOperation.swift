/// What a `ScrubRequest` asks for. Each operation may be repeated when its outcome is unknown.
public enum ScrubOperation: Int8, Sendable {
    case describe = 0
    /// Begins a pass over all files at full speed, and retries the repairs that have failed.
    case start = 1
    /// Drops the damaged ranges of one replica that all other copies are known to lack.
    case giveUp = 2
    /// Drops them also if a copy cannot be asked.
    case giveUpByForce = 3
}
