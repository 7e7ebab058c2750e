/// What a `SetAsideRequest` asks for. Each operation may be repeated when its outcome is unknown.
public enum SetAsideOperation: Int8, Sendable {
    case list = 0
    case read = 1
    case discard = 2
    /// Sets `SetAsideStage.restoring`, unless the folder is restored.
    case beginRestore = 3
    /// Sets `SetAsideStage.restored`.
    case endRestore = 4
}

/// How far `dmq set-aside restore` has got with a folder.
public enum SetAsideStage: Int8, Sendable {
    case untouched = 1
    /// A restore is running, has failed, or has left records out.
    case restoring = 2
    case restored = 3
}
