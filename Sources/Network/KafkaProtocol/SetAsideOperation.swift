/// What a `SetAsideRequest` asks for. Each operation may be repeated when its outcome is unknown.
public enum SetAsideOperation: Int8, Sendable {
    case list = 0
    case read = 1
    case discard = 2
}
