public import RecordFormat

/// Says which log the state of a share partition refers to. After an unclean election the same offsets can
/// hold other records, and only their leader epochs show it.
///
/// It is stored as numbers: the version, the cut offset or -1, each epoch with its start offset, and the
/// generation unless it is 0.
public struct LogLineage: Sendable {
    /// A leader epoch, and the offset of its first record.
    public typealias Epoch = (epoch: LeaderEpoch, startOffset: Int64)

    /// Each write carries the lineage, so it is short.
    private static let epochLimit = 4

    /// Grows with each change, so that a repeated write does not cut the state again.
    let version: Int64
    /// The state from this offset on was about records that the log has lost.
    public var cutOffset: Int64?
    /// Changes with each reversal of a mirror, which may copy the same records under new epochs.
    public var generation: Int64 = 0
    /// The log's last epochs, oldest first.
    private let epochs: [Epoch]

    /// The successor of `previous`, for a log with these epochs.
    public init(after previous: LogLineage?, epochs: [Epoch], cutOffset: Int64?) {
        version = (previous?.version ?? 0) &+ 1
        self.epochs = Array(epochs.suffix(Self.epochLimit))
        self.cutOffset = cutOffset
    }

    init?(numbers: [Int64]?) {
        guard let numbers, (2...3 + 2 * Self.epochLimit).contains(numbers.count) else { return nil }
        version = numbers[0]
        generation = numbers.count % 2 == 1 ? numbers[numbers.count - 1] : 0
        cutOffset = numbers[1] >= 0 ? numbers[1] : nil
        epochs = stride(from: 3, to: numbers.count, by: 2).map {
            (LeaderEpoch(Int32(clamping: numbers[$0 - 1])), max(0, numbers[$0]))
        }
    }

    var numbers: [Int64] {
        var numbers: [Int64] = [version, cutOffset ?? -1]
        for one in epochs { numbers += [Int64(one.epoch.rawValue), one.startOffset] }
        return generation == 0 ? numbers : numbers + [generation]
    }

    public var latestEpoch: LeaderEpoch? { epochs.last?.epoch }

    /// The offset up to which a log with these epochs has the same records (KIP-279).
    public func commonEnd(with log: [Epoch], endOffset: Int64) -> Int64 {
        var end = endOffset
        for own in epochs.reversed() {
            end = min(end, log.first { $0.epoch > own.epoch }?.startOffset ?? end)
            if log.contains(where: { $0.epoch == own.epoch }) { break }
            end = min(end, own.startOffset)
        }
        return end
    }
}
