/// The numbers of preferred leaders and of followers on a lane or in a log directory.
public struct RoleCounts: Sendable {
    private var leaders = 0
    private var followers = 0

    public init() {}

    public var sum: Int { leaders + followers }

    public subscript(isLeader isLeader: Bool) -> Int {
        get { isLeader ? leaders : followers }
        set { if isLeader { leaders = newValue } else { followers = newValue } }
    }
}
