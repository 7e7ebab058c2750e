internal import BrokerCore
internal import KafkaProtocol
internal import RecordFormat
internal import SystemIO

/// Remembers the batches of idempotent producers that validation has told them to retry.
///
/// A log lets an unknown producer begin at any sequence number. If it appended the batch that follows a
/// refused one, the producer would take the refused one for delivered too.
struct SequenceGaps {
    private struct Place: Hashable {
        let partition: TopicPartition
        /// Another leader may have appended the missing batch.
        let leaderEpoch: LeaderEpoch?
        let producerID: ProducerID
        let producerEpoch: ProducerEpoch
    }

    private struct Gap {
        let sequence: SequenceNumber
        let answer: ProduceAnswer
        let end: UInt64
    }

    private let core: LaneCore
    /// Bounded by the refusals within twice `keptMilliseconds`.
    private var gaps: [Place: Gap] = [:]
    private var nextSweep: UInt64 = 0

    /// Producers retry in order, so a gap must outlast only the requests that were already sent.
    private static let keptMilliseconds: Int64 = 30_000

    init(_ core: LaneCore) { self.core = core }

    func concern(_ records: BufferSlice, _ partition: TopicPartition) -> Bool {
        !gaps.isEmpty && locate(records, partition).flatMap { gaps[$0.place] } != nil
    }

    /// The final answer for a batch; nil to append it.
    mutating func settle(_ answer: ProduceAnswer?, for records: BufferSlice, _ partition: TopicPartition)
        -> ProduceAnswer?
    {
        let (now, end) = (core.lane.now, core.lane.moment(afterMilliseconds: Self.keptMilliseconds))
        if now >= nextSweep { (gaps, nextSweep) = (gaps.filter { $0.value.end > now }, end) }
        guard let (place, header) = locate(records, partition) else { return answer }
        if let gap = gaps[place], header.baseSequence != gap.sequence {
            return header.baseSequence.rawValue > gap.sequence.rawValue ? gap.answer : answer
        }
        gaps[place] = nil
        if let answer, answer.error.isRetriable {
            let following = ProduceAnswer(answer.error, "an earlier batch of the producer was refused")
            gaps[place] = Gap(sequence: header.baseSequence, answer: following, end: end)
        }
        return answer
    }

    private func locate(_ records: BufferSlice, _ partition: TopicPartition) -> (
        place: Place, header: RecordBatchHeader
    )? {
        guard let header = try? RecordBatchHeader(parsing: records.bytes), header.producerID.rawValue >= 0
        else { return nil }
        let place = Place(
            partition: partition, leaderEpoch: core.image(of: partition)?.leaderEpoch,
            producerID: header.producerID, producerEpoch: header.producerEpoch)
        return (place, header)
    }
}
