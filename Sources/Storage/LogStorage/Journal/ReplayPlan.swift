internal import RecordFormat
internal import SystemIO

/// Which entries of a journal are replayed: the live ones that no revocation has voided. It keeps a few
/// numbers for each log, and reads the entries again when they are needed.
public struct ReplayPlan {
    /// What the journal has of one log.
    struct Log: Sendable {
        let partition: TopicPartition
        let topicID: TopicID
        /// The number of its first valid entry, among the entries of all live frames.
        let firstEntry: Int
        /// For each segment, by its base offset, the position of its first entry.
        var segments: [Offset: Int64] = [:]
        /// The offset below which its records may have been acknowledged as durable.
        var durableEndOffset: Offset?
    }

    private(set) var logs: [TopicPartition: Log] = [:]
    /// Set if acknowledged entries may be missing.
    private(set) var damage: String?
    private let contents: JournalContents
    private var frames: [JournalContents.Frame] = []

    /// About this much of the file is in memory at a time.
    private static let partByteCount = 4 << 20

    /// - Throws: if the file cannot be read.
    public init(_ contents: JournalContents) throws(LogError) {
        self.contents = contents
        damage = contents.damage
        var number = 0
        for frame in contents.liveFrames {
            do {
                for entry in try contents.entries(of: frame) {
                    note(entry, number, mayBeAcknowledged: frame.sequence < contents.tornSequence ?? .max)
                    number += 1
                }
                frames.append(frame)
            } catch {
                guard case .corrupt = error else { throw error }
                damage = "\(error)"
            }
        }
    }

    private mutating func note(_ entry: JournalEntry, _ number: Int, mayBeAcknowledged: Bool) {
        var known = logs.removeValue(forKey: entry.partition)
        if entry.kind == .revocation { return }
        if known?.topicID != entry.topicID { known = nil }
        var log = known ?? Log(partition: entry.partition, topicID: entry.topicID, firstEntry: number)
        if log.segments[entry.segmentBaseOffset] == nil {
            log.segments[entry.segmentBaseOffset] = entry.position
        }
        if entry.kind == .append, mayBeAcknowledged { log.durableEndOffset = entry.endOffset }
        logs[entry.partition] = log
    }

    /// Calls `body` with the entries of one part of the journal after the other, oldest first. Each element
    /// has the entries of one log.
    public func forEachPart(_ body: ([[JournalEntry]]) throws -> Void) throws {
        var (rest, number) = (frames[...], 0)
        while !rest.isEmpty {
            // Not the dictionary's order, so that a simulation replays exactly.
            var indexes: [TopicPartition: Int] = [:]
            var part: [[JournalEntry]] = []
            var byteCount = 0
            while byteCount < Self.partByteCount, let frame = rest.popFirst() {
                byteCount += JournalFormat.padded(frame.byteCount)
                for entry in try contents.entries(of: frame) {
                    defer { number += 1 }
                    guard number >= logs[entry.partition]?.firstEntry ?? .max else { continue }
                    let index = indexes[entry.partition] ?? part.count
                    if index == part.count {
                        indexes[entry.partition] = index
                        part.append([])
                    }
                    part[index].append(entry)
                }
            }
            try body(part)
        }
    }
}
