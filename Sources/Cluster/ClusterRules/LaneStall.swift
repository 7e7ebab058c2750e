/// A stalled lane, and what it waits for as far as that is known.
public struct LaneStall: Sendable, Equatable {
    public let lane: Int
    /// The system call; nil if the thread runs, or the kernel does not tell.
    public let call: String?
    /// The log directory that has the file of the call.
    public let directory: String?

    /// Lanes that one description names.
    private static let namedCount = 3

    public init(lane: Int, call: String?, directory: String?) {
        (self.lane, self.call, self.directory) = (lane, call, directory)
    }

    /// Half a sentence about the stalled lanes of a node; nil if there are none. Lanes that wait in a log
    /// directory come first, because the others may only wait for them.
    public static func describe(_ stalls: [LaneStall]) -> String? {
        if stalls.isEmpty { return nil }
        let texts = (stalls.filter { $0.directory != nil } + stalls.filter { $0.directory == nil }).map {
            "lane \($0.lane) " + ($0.call.map { "waits in \($0)" } ?? "does not end its turn")
                + ($0.directory.map { " in log directory \($0)" } ?? "")
        }
        return shortList(texts, limit: namedCount)
    }
}

extension Finding.Code {
    public static let laneStalled = Self("lane-stalled")
}

extension Finding {
    /// - Parameter description: of `LaneStall.describe`.
    public static func ofStalledLanes(node: Int32, _ description: String) -> Finding {
        Finding(
            .laneStalled, .broken, .broker, "node \(node) is stalled: \(description)",
            remedy: "look at the kernel's log for a disk that hangs; if there is none, restart the node",
            nodes: [node])
    }
}
