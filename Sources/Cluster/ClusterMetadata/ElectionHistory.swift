// The numbers of the tagged field `elections`:
//
//   0       the offset up to which the history is known
//   1 + 2n  the offset of a LeaderChange record, the oldest first
//   2 + 2n  its epoch in the upper 32 bits, and the CRC of its batch in the lower

public import RecordFormat

/// The last elections in the committed part of a metadata log (decision 0091).
///
/// Voters on older volumes use epochs and offsets a second time, and Raft compares nothing else. The CRC of a
/// leader's first batch covers its node ID and the time, so it tells the two uses apart.
public struct ElectionHistory: Equatable, Sendable {
    private struct Election: Hashable {
        let offset: Int64
        let epoch: Int32
        let checksum: UInt32
    }

    /// All elections from the first of these up to `endOffset`.
    private var elections: [Election] = []
    /// The offset after the last record that was examined.
    public private(set) var endOffset = Offset.zero

    /// Years of rolling restarts fit in 16 KiB.
    static let maximumCount = 1_000

    public init() {}

    /// Adds a committed batch with a LeaderChange record, unless the history covers it already.
    public mutating func addElection(_ batch: RecordBatchHeader) {
        guard batch.baseOffset >= endOffset else { return }
        if elections.count == Self.maximumCount { elections.removeFirst() }
        elections.append(
            Election(
                offset: batch.baseOffset.rawValue, epoch: batch.partitionLeaderEpoch.rawValue,
                checksum: batch.crc))
        endOffset = batch.baseOffset + 1
    }

    /// Notes that the records below `offset` are committed, and that their elections have been added.
    public mutating func advance(to offset: Offset) { endOffset = max(endOffset, offset) }

    /// The history with its last `count` elections only.
    public func suffix(_ count: Int) -> ElectionHistory {
        var part = self
        part.elections = elections.suffix(count)
        return part
    }

    /// Whether no single log can have both histories.
    public func contradicts(_ other: ElectionHistory) -> Bool {
        covered(of: other.elections) != other.covered(of: elections)
    }

    /// The elections that this history would list if they were in the same log.
    private func covered(of others: [Election]) -> ArraySlice<Election> {
        guard let first = elections.first, let last = elections.last else { return [] }
        // Offsets and epochs ascend. Most requests name the last few elections, so search from the end.
        let lastEarlier = others.lastIndex { $0.offset < first.offset && $0.epoch < first.epoch } ?? -1
        return others[(lastEarlier + 1)...].prefix {
            $0.offset < endOffset.rawValue || $0.epoch <= last.epoch
        }
    }

    /// The form in requests and snapshots; nil if no election is known.
    public var numbers: [Int64]? {
        if elections.isEmpty { return nil }
        var numbers = [endOffset.rawValue]
        for election in elections {
            numbers.append(election.offset)
            numbers.append(Int64(election.epoch) << 32 | Int64(election.checksum))
        }
        return numbers
    }

    /// Missing or malformed numbers give an empty history, which contradicts no other.
    public init(numbers: [Int64]?) {
        guard let numbers, numbers.count % 2 == 1, numbers.count / 2 <= Self.maximumCount else { return }
        let found = stride(from: 1, to: numbers.count, by: 2).map { (index: Int) in
            Election(
                offset: numbers[index], epoch: Int32(numbers[index + 1] >> 32),
                checksum: UInt32(truncatingIfNeeded: numbers[index + 1]))
        }
        guard let last = found.last, last.offset < numbers[0],
            zip(found, found.dropFirst()).allSatisfy({ $0.offset < $1.offset && $0.epoch <= $1.epoch })
        else { return }
        elections = found
        endOffset = Offset(numbers[0])
    }
}
