internal import Base
internal import RecordFormat
internal import SystemIO

/// Finds out, on another thread, what a log is like after a truncation: where it ends, its last segment, and
/// its producers. It reads copies of the segments and removes nothing, so a plan may be dropped.
final class TruncationPlan: @unchecked Sendable {
    // @unchecked: `make` has the object to itself. Meanwhile the lane uses only the constants of `isValid`.

    struct Cut {
        /// A copy of the segment that ends the log, opened for appending.
        let segment: LogSegment
        let position: Int64
        /// The offset after the last remaining batch, or the segment's base offset if none remains in it.
        let endOffset: Offset
        /// Nil if the batches that remain end below the log start offset.
        var rest: (staleEntries: SegmentEditor.StaleEntries, producers: ProducerStateBuilder.Result)?
    }

    private let offset: Offset
    private let logOffsets: Range<Offset>
    private let truncationCount: Int
    private let faults: [SegmentFault]
    private let revision: Int
    private let replay: ProducerReplay
    private(set) var result: Result<Cut, LogError>?

    init(to offset: Offset, in log: PartitionLog) {
        (self.offset, logOffsets) = (offset, log.logStartOffset..<log.logEndOffset)
        truncationCount = log.truncationState.count
        let health = Self.health(at: offset, in: log)
        (faults, revision) = (health.faults, health.revision)
        replay = ProducerReplay(of: log)
    }

    private static func health(at offset: Offset, in log: PartitionLog) -> SegmentHealth {
        log.segments[log.segments.floorIndex(offset) ?? 0].health
    }

    /// Whether it is a plan for this truncation, and the log is still as it was then.
    func isValid(for offset: Offset, in log: PartitionLog) -> Bool {
        let health = Self.health(at: offset, in: log)
        return offset == self.offset && logOffsets == log.logStartOffset..<log.logEndOffset
            && truncationCount == log.truncationState.count && faults == health.faults
            && revision == health.revision
    }

    /// Waits for the disk.
    func make() {
        do {
            result = .success(try findCut())
        } catch {
            result = .failure(replay.builder.place.directory.writeFailed(error))
        }
    }

    private func findCut() throws -> Cut {
        let (segments, context) = (replay.segments, replay.builder.context)
        let segment = segments[segments.floorIndex(offset) ?? 0]
        // A log must not end in damage, because the next append would hide it.
        let end = faults.first { $0.offsets.upperBound >= offset }?.positions.lowerBound ?? segment.byteCount
        let reader = SegmentReader(segment: segment, context: context, access: .blocking)
        let position = try reader.locate(offset, before: end)?.position ?? end
        var cut = Cut(segment: segment, position: position, endOffset: try reader.endOffset(before: position))
        guard cut.endOffset >= logOffsets.lowerBound else { return cut }
        let staleEntries = try SegmentEditor(segment, replay.builder.configuration)
            .cut(at: position, offset: cut.endOffset, buffer: context.buffer)
        cut.rest = (staleEntries, try replay.run(upTo: cut.endOffset))
        return cut
    }
}
