internal import Base
package import KafkaProtocol

/// What a lane knows about the connections with one `ClientName`, apart from their counters.
package struct ClientEntry: Sendable {
    /// Nil for a free entry, and for one that is not listed by name.
    package var name: ClientName?
    /// No other entry of the lane has had this number.
    package var serial = 0
    package var connectionCount = 0
    package private(set) var topics: [String] = []
    package private(set) var hasMoreTopics = false
    private var lastTopic = ""
    package private(set) var errors: [(code: ErrorCode, count: Int)] = []
    /// The quota of the last pause.
    package private(set) var quota: QuotaKind?
    /// Includes the rest of the present pause, which lasts until `pauseEnd`.
    private var pausedNanoseconds: UInt64 = 0
    private var pauseEnd: UInt64 = 0
    /// Whether it is in the queue for removal, and whether a connection has joined it there.
    var isQueued = false
    var wasReused = false

    /// With the texts of `ClientName`, these keep an entry below 4 KiB.
    private static let topicLimit = 8
    private static let topicByteCount = 249
    private static let errorLimit = 8

    /// Whether `noteTopic` is needless. A lane reuses its strings for names, so their bytes are not compared.
    @inline(__always)
    func isLastTopic(_ topic: String) -> Bool { hasMoreTopics || lastTopic._isIdentical(to: topic) }

    mutating func noteTopic(_ topic: String) {
        if topic.isEmpty || topic.utf8.count > Self.topicByteCount { return }
        lastTopic = topic
        if topics.contains(topic) { return }
        if topics.count == Self.topicLimit { hasMoreTopics = true } else { topics.append(topic) }
    }

    mutating func noteError(_ code: ErrorCode, count: Int = 1) {
        if let index = errors.firstIndex(where: { $0.code == code }) {
            errors[index].count &+= count
        } else if errors.count < Self.errorLimit {
            errors.append((code, count))
        }
    }

    /// Time in which several connections are paused counts once.
    mutating func notePause(_ pause: QuotaPause, now: UInt64) {
        let end = now.adding(milliseconds: pause.milliseconds)
        guard end > pauseEnd else { return }
        pausedNanoseconds &+= end - max(now, pauseEnd)
        (pauseEnd, quota) = (end, pause.kind)
    }

    package func pausedMilliseconds(until now: UInt64) -> Int64 {
        pausedNanoseconds.subtractingSaturated(pauseEnd.subtractingSaturated(now)).millisecondsRoundedUp
    }
}
