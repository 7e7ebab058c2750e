internal import Base
internal import RecordFormat
internal import SystemIO

/// The space that deleted topics take in one log directory, and which of them have to give way.
struct DeletedTopicSpace {
    typealias Share = (id: TopicID, byteCount: Int64)

    /// In the order of their deletions.
    private var kept: [Share] = []
    /// Topics that any broker or a user has purged. Until their files are gone, the disk seems to need more.
    private var leaving: [(byteCount: Int64, goneTime: UInt64)] = []
    private var shortageTime: UInt64?
    /// For `LogDirectory.expectFreed`.
    private(set) var expectedByteCount: Int64 = 0

    /// Removing the files and measuring the volume again usually takes two seconds.
    private static let removalMilliseconds: Int64 = 8_000
    /// Then the disk counts as full. Less than the usual time-outs of requests and of followers.
    private static let patienceMilliseconds: Int64 = 20_000
    /// Topics give way this far above the reserve, so that appends rarely wait.
    private static let marginByteCount: Int64 = 4 << 30
    /// On small volumes the margin is this fraction.
    private static let marginDivisor: Int64 = 10

    var isEmpty: Bool { kept.isEmpty && leaving.isEmpty }

    private var leavingByteCount: Int64 { leaving.reduce(0) { $0 + $1.byteCount } }

    /// - Parameter isShort: whether appends wait or are refused.
    mutating func update(_ shares: [Share], isShort: Bool, now: UInt64, isPurged: (TopicID) -> Bool) {
        leaving.removeAll { $0.goneTime <= now }
        for share in kept where isPurged(share.id) {
            leaving.append((share.byteCount, now.adding(milliseconds: Self.removalMilliseconds)))
        }
        kept = shares.filter { $0.byteCount > 0 }
        shortageTime = isShort && !isEmpty ? shortageTime ?? now : nil
        let isOverdue =
            shortageTime.map { $0.adding(milliseconds: Self.patienceMilliseconds) <= now } ?? false
        expectedByteCount = isOverdue ? 0 : kept.reduce(leavingByteCount) { $0 + $1.byteCount }
    }

    /// None until the margin is reached. Then it is freed twice, to last for a while.
    func topicsToPurge(on volume: VolumeSpace, reserveByteCount: Int64) -> [TopicID] {
        let margin = min(Self.marginByteCount, volume.total / Self.marginDivisor)
        var spare = volume.available.subtractingSaturated(reserveByteCount).addingSaturated(leavingByteCount)
        if spare >= margin { return [] }
        var ids: [TopicID] = []
        for share in kept where spare < 2 * margin {
            ids.append(share.id)
            spare += share.byteCount
        }
        return ids
    }
}
