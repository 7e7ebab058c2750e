internal import Base
internal import KafkaProtocol
internal import LogStorage
internal import Queues
internal import RecordFormat
internal import SystemIO
internal import Transport

/// A part of the records in a ShareFetch response.
enum DeliveredBytes: Sendable {
    case file(FileRegion)
    case excerpt(BufferSlice)

    var byteCount: Int {
        switch self {
        case .file(let region): region.byteCount
        case .excerpt(let slice): slice.byteCount
        }
    }
}

/// One pass of a queue over its log: admits new records, and finds the batches of the ready ones. Batches are
/// opened only for their keys and delivery times, or to see what compaction has left of them.
struct QueueReader {
    let log: QueueLog
    let state: SharePartition
    let settings: QueueSettings
    let now: QueueMoment
    /// The size of a record in the batches read last, from which the sizes of reads are estimated.
    var recordByteCount: Int
    /// The work that this pass may still do before the lane serves other requests, in about microseconds.
    var budget = 4000

    private static let sliceByteCount = 256 << 10
    /// The separate parts of files in one partition's response.
    private static let regionLimit = 512
    /// Only so many batches of a delivery are rebuilt, and no small ones, because that takes the lane's time.
    private static let excerptLimit = 2
    private static let smallBatchByteCount = 16 << 10
    /// With so much memory for keys, a queue does not read records whose group's delay is not over. Records
    /// behind those are rarely due earlier.
    private static let earlyKeyByteCount = 16 << 20
    private static let deliverAt = Array(QueueHeader.deliverAt.utf8)

    // MARK: New records

    /// Reads on until `count` records are ready.
    mutating func admit(untilReady count: Int) throws(LogError) {
        while state.readyCount < count, budget > 0, state.mayRead {
            let batches = try log.readOn(from: state.nextOffset, byteCount: Self.sliceByteCount)
            guard let first = batches.first, let last = batches.last else { return }
            let offsets = first.offsets.lowerBound..<last.offsets.upperBound
            recordByteCount = 1 + batches.reduce(0) { $0 + $1.header.byteCount } / offsets.count
            for batch in batches where batch.offsets.upperBound > state.nextOffset {
                if state.keyByteCount > Self.earlyKeyByteCount, dueTime(batch) > now.wallClock { return }
                try admit(batch)
                if budget <= 0 { return }
            }
            budget -= 100 + batches.count
        }
    }

    private func dueTime(_ batch: QueueLog.Batch) -> Int64 {
        let delay = settings.delayMilliseconds
        return delay > 0 ? batch.header.maxTimestamp.rawValue.addingSaturated(delay) : 0
    }

    private mutating func admit(_ batch: QueueLog.Batch) throws(LogError) {
        let header = batch.header
        if header.attributes.isTransactional && !log.readsCommitted {
            state.uncheckedEndOffset = batch.offsets.upperBound
        }
        let time = dueTime(batch)
        if header.attributes.isControl || batch.isAborted {
            // Skipping is final, so it relies on no header whose CRC is unchecked.
            try log.forEachRecord(of: batch) { _ in }
        } else if settings.ordersKeys || settings.readsDeliveryTimes
            || Int(header.recordCount) != batch.offsets.count
        {
            budget -= Int(header.recordCount)
            try log.forEachRecord(of: batch) { record in admit(record, notBefore: time) }
        } else {
            state.admit(batch.offsets, time: time, now)
        }
        state.skip(to: batch.offsets.upperBound)
    }

    private func admit(_ record: borrowing RecordView, notBefore time: Int64) {
        var key: [UInt8]?
        if settings.ordersKeys, let bytes = record.key { key = Array(copying: bytes) }
        var own: Int64?
        var headers = record.headers
        while settings.readsDeliveryTimes, let header = headers.next() {
            if header.key.byteCount != Self.deliverAt.count { continue }
            guard Array(copying: header.key) == Self.deliverAt, let value = header.value else { continue }
            own = QueueHeader.deliveryTime([UInt8](copying: value))
        }
        let offset = record.offset.rawValue
        state.admit(offset..<offset + 1, time: max(time, own ?? 0), key: key, now)
    }

    // MARK: Deliveries

    /// About the size of the records that a fetch could get.
    var availableByteCount: Int {
        let unread = Int(max(0, log.endOffset - state.nextOffset))
        return (state.readyCount + unread).multipliedSaturated(by: recordByteCount)
    }

    /// Locks ready records for a fetch, oldest first, and adds their batches to `regions`. After an error,
    /// both are consistent and have the records found until then.
    mutating func fill(
        _ delivery: inout Delivery, _ regions: inout [DeliveredBytes], for fetch: ShareExchange
    )
        throws(LogError)
    {
        var offset: Int64 = 0
        while delivery.room > 0, regions.count < Self.regionLimit, let run = state.firstReady(from: offset) {
            let count = min(run.count, delivery.room, fetch.demand.recordCount)
            if count == 0 { return }
            let byteCount = min(count * recordByteCount, Self.sliceByteCount)
            // The group may have changed to read_committed since these records were admitted.
            let isUnchecked = log.readsCommitted && run.lowerBound < state.uncheckedEndOffset
            let batches =
                isUnchecked
                ? try log.readOn(from: run.lowerBound, byteCount: byteCount)
                : try log.batches(from: run.lowerBound, byteCount: byteCount)
            guard let last = batches.last, last.offsets.upperBound > run.lowerBound else { return }
            offset = run.lowerBound
            for batch in batches where delivery.room > 0 {
                let firstPresent =
                    batch.header.recordCount == 0 ? batch.offsets.upperBound : batch.offsets.lowerBound
                if offset < firstPresent { state.discard(offset..<firstPresent) }
                offset = batch.offsets.upperBound
                if batch.isAborted {
                    try log.forEachRecord(of: batch) { _ in }
                    state.discard(batch.offsets)
                    budget -= 10 + Int(batch.header.recordCount)
                    if budget <= 0 { return }
                }
                let isTaken = state.acquire(batch.offsets, for: &delivery) {
                    fetch.grant($0, byteCount: batch.header.byteCount)
                }
                guard isTaken else { continue }
                if regions.count < Self.excerptLimit, let excerpt = excerpt(of: batch, for: delivery) {
                    regions.append(.excerpt(BufferSlice(excerpt)))
                } else {
                    append(batch, to: &regions)
                }
            }
        }
    }

    /// A worker that takes one job at a time would otherwise download a large batch once for each of its
    /// records.
    private func excerpt(of batch: QueueLog.Batch, for delivery: Delivery) -> IOBuffer? {
        guard batch.header.byteCount > Self.smallBatchByteCount,
            delivery.records.offsetCount * 8 <= batch.header.recordCount
        else { return nil }
        return log.excerpt(of: batch, delivery.records.runs(in: batch.offsets).map(\.offsets))
    }

    private func append(_ batch: QueueLog.Batch, to regions: inout [DeliveredBytes]) {
        var (position, byteCount) = (batch.position, batch.header.byteCount)
        if case .file(let last)? = regions.last, last.file === batch.file,
            last.position + Int64(last.byteCount) == position
        {
            (position, byteCount) = (last.position, last.byteCount + byteCount)
            regions.removeLast()
        }
        regions.append(.file(FileRegion(batch.file, position: position, byteCount: byteCount)))
    }
}
