import Base
import KafkaProtocol
import RecordFormat

/// Decides from the files directly after the damage what a partition must serve at the end.
///
/// Each acknowledged record that a disk or the bucket had intact is owed, unless retention or compaction may
/// remove it. The log may go on without an owed record only if no copy that can be elected was unbroken up
/// to it. The record must then be set aside, and a loss must be reported.
struct OwedRecords {
    typealias Entry = ScriptedWriter.Entry

    let shape: TopicShape
    /// Whether the log cannot become whole, so that an operator may have to give records up.
    let hasLoss: Bool
    /// Retention may delete the records below this offset.
    var expiredEnd = Offset.zero
    /// Whether a full disk has made set-aside records give way to appends. Their report must stay.
    var hasEvictedSetAside = false
    /// The records that were acknowledged after the damage.
    var later: [Entry] = []
    private let committed: [Entry]
    private let intact: Set<Entry>
    private let copies: [FoundCopy]
    private let unbrokenEnd: Offset
    /// The offsets of transactional records whose marker the log cannot get back.
    private let undecided: Set<Int64>

    /// - Parameter original: the batches before the damage.
    init(
        _ shape: TopicShape, committed: [Entry], original: [FoundBatch], copies: [FoundCopy],
        unbrokenEnd: Int64
    ) {
        (self.shape, self.committed, self.copies) = (shape, committed, copies)
        self.unbrokenEnd = Offset(unbrokenEnd)
        let batches = copies.flatMap { $0.segments + $0.journal }
        intact = Set(batches.flatMap(\.entries))
        let lost = Set(original.flatMap(\.offsets)).subtracting(
            batches.flatMap(\.offsets).filter { $0 < unbrokenEnd })
        hasLoss = !lost.isEmpty
        let markers = original.filter(\.header.attributes.isControl).map(\.offsets.lowerBound).sorted()
        let transactional = original.filter(\.header.attributes.isTransactional).flatMap(\.offsets)
        undecided = Set(
            transactional.filter { offset in markers.first { $0 >= offset }.map(lost.contains) ?? false })
    }

    var evidence: String { "after the damage: " + copies.map(\.description).joined(separator: "; ") }

    /// The acknowledged records that are not served, unless retention or compaction may remove them.
    func missing(from entries: [Entry]) -> [Entry] {
        let served = Set(entries)
        let missing = committed.filter { !served.contains($0) && $0.offset >= expiredEnd }
        if shape.kind != .compacted { return missing }
        // Compaction may remove a record that was replaced, and a tombstone with all that it deletes.
        let newest = Dictionary(committed.map { ($0.key, $0.offset) }) { $1 }
        let keys = Set(served.map(\.key))
        return missing.filter { newest[$0.key] == $0.offset && ($0.value != nil || keys.contains($0.key)) }
    }

    /// Checks what a replica serves with `read_uncommitted`.
    func problems(in reading: ScriptedReader.Reading, setAside: [FoundSetAside]) -> [String] {
        let (served, missing) = (Set(reading.entries), missing(from: reading.entries).filter(intact.contains))
        let passed = missing.filter { $0.offset >= unbrokenEnd }
        let kept = Set(hasEvictedSetAside ? passed : setAside.flatMap(\.batches).flatMap(\.entries))
        var problems = Self.problem("does not serve", missing.filter { $0.offset < unbrokenEnd })
        problems += Self.problem("does not serve the later records", later.filter { !served.contains($0) })
        problems += Self.problem("neither serves nor has set aside", passed.filter { !kept.contains($0) })
        if !setAside.contains(where: \.reportsLoss) {
            problems += Self.problem("reports no loss for the set-aside", passed.filter(kept.contains))
        }
        if reading.code != .none { problems.append("stops at \(reading.position) with \(reading.code)") }
        return problems
    }

    /// Checks what a replica serves with `read_committed`, given `all` that it serves without.
    func problems(inCommitted reading: ScriptedReader.Reading, of all: [Entry]) -> [String] {
        let (known, served) = (Set(committed + later), Set(reading.entries))
        // A transaction without its marker counts as aborted, or stays open and holds readers up.
        let isHeldUp = reading.code == .none && undecided.contains(reading.position.rawValue)
        let hidden = all.filter {
            known.contains($0) && !served.contains($0) && $0.offset >= expiredEnd
                && !undecided.contains($0.offset.rawValue) && !(isHeldUp && $0.offset > reading.position)
        }
        let wrong = reading.entries.filter { !known.contains($0) && $0.value != PairClient.value }
        return Self.problem("hides the committed", hidden)
            + Self.problem("serves the aborted or unknown", wrong)
    }

    private static func problem(_ text: String, _ entries: [Entry]) -> [String] {
        entries.isEmpty ? [] : ["\(text) \(rangeText(entries.map(\.offset.rawValue)))"]
    }
}
