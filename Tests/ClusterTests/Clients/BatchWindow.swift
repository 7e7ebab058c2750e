import Base
import KafkaProtocol
import RecordFormat

/// The unacknowledged batches of a producer in one partition. It keeps up to five in flight, loses responses,
/// and retries as its `ProducerLibrary` does.
final class BatchWindow {
    /// Why the window sends nothing more until `begin` is called.
    enum Stop {
        /// The client concludes that its sequence numbers are wrong, and asks for a new epoch.
        case needsEpoch(ErrorCode)
        /// The client gives a batch up, or ends.
        case failed(ErrorCode)
    }

    private final class Batch {
        let records: [Int]
        let valueByteCount: Int
        let timestamp: Timestamp
        var sequence: Int32
        var sent: SentBatch?
        var isInFlight = false
        var isRetry = false

        init(_ records: [Int], valueByteCount: Int, _ timestamp: Timestamp, sequence: Int32) {
            (self.records, self.valueByteCount) = (records, valueByteCount)
            (self.timestamp, self.sequence) = (timestamp, sequence)
        }
    }

    static let size = 5

    let partition: Int
    /// Called when nothing is in flight, and all batches are acknowledged or the window has stopped.
    var onRest: (Stop?) -> Void = { _ in }

    private unowned let client: SimulatedClient
    private let library: ProducerLibrary
    private let transactionalID: String?
    private var producerID = ProducerID.none
    private var epoch = ProducerEpoch.none
    private var nextSequence: Int32 = 0
    /// The sequence number after the last that was acknowledged.
    private var acknowledgedEnd: Int32 = 0
    /// In the order of their sequence numbers.
    private var batches: [Batch] = []
    private var inFlightCount = 0
    private var stop: Stop?
    private var isBackingOff = false
    /// The broker of the last request; nil after an error, for which librdkafka waits for all responses.
    private var target: Int32?
    /// Until this monotonic time no response arrives, and then the open requests time out.
    private var deafUntil: UInt64 = 0

    init(
        _ partition: Int, _ client: SimulatedClient, _ library: ProducerLibrary,
        transactionalID: String? = nil
    ) {
        (self.partition, self.client) = (partition, client)
        (self.library, self.transactionalID) = (library, transactionalID)
    }

    private var simulation: ClusterSimulation { client.simulation }
    var isEmpty: Bool { batches.isEmpty }
    /// No batch is added after a later one has overtaken the oldest. Java limits only the requests of each
    /// connection, and can so push a batch at a former leader out of the five that any broker remembers.
    var hasRoom: Bool {
        batches.count < Self.size && producerID != .none
            && batches.first?.sequence ?? acknowledgedEnd == acknowledgedEnd
    }

    /// Goes on with another producer ID or epoch. Open batches get new sequence numbers, and are sent again.
    func begin(_ producerID: ProducerID, _ epoch: ProducerEpoch, sequence: Int32 = 0) {
        precondition(inFlightCount == 0)
        (self.producerID, self.epoch, stop) = (producerID, epoch, nil)
        (nextSequence, acknowledgedEnd) = (sequence, sequence)
        for batch in batches { (batch.sequence, batch.sent) = (takeSequences(batch.records.count), nil) }
        sendDue()
    }

    func discardBatches() {
        precondition(inFlightCount == 0)
        batches = []
    }

    func add(_ records: [Int], valueByteCount: Int, timestamp: Timestamp) {
        let sequence = takeSequences(records.count)
        batches.append(Batch(records, valueByteCount: valueByteCount, timestamp, sequence: sequence))
        sendDue()
    }

    private func takeSequences(_ count: Int) -> Int32 {
        exchange(&nextSequence, with: Self.sequence(nextSequence, plus: count))
    }

    private static func sequence(_ first: Int32, plus count: Int) -> Int32 { (first &+ Int32(count)) & .max }

    // MARK: Sending

    private func sendDue() {
        if stop != nil || isBackingOff { return }
        for batch in batches where !batch.isInFlight {
            guard let leader = client.presumedLeader(of: partition) else { return backOff() }
            switch library {
            // New batches may follow those in flight at a former leader, but retries go one at a time.
            case .java: if batch.isRetry && batch !== batches.first { return }
            case .librdkafka: if inFlightCount > 0 && target != leader { return }
            }
            do { try send(batch, to: leader) } catch { return simulation.fail("no batch: \(error)") }
        }
    }

    private func backOff() {
        if isBackingOff { return }
        isBackingOff = true
        client.later(10...60) { [self] in
            isBackingOff = false
            sendDue()
        }
    }

    private func send(_ batch: Batch, to leader: Int32) throws {
        let sent =
            try batch.sent
            ?? SentBatch(
                partition: partition, records: batch.records, valueByteCount: batch.valueByteCount,
                timestamp: batch.timestamp, producerID: producerID, epoch: epoch, sequence: batch.sequence,
                isTransactional: transactionalID != nil)
        (batch.sent, batch.isInFlight, target) = (sent, true, leader)
        inFlightCount += 1
        if simulation.planner.has(.loseResponses), client.random.chance(1, in: 20) {
            let milliseconds: UInt64 = client.random.chance(1, in: 2) ? 100 : 1200
            let end =
                simulation.clock.monotonicNanoseconds() + simulation.planner.draw(milliseconds: milliseconds)
            deafUntil = max(deafUntil, end)
        }
        client.produce(sent, transactionalID: transactionalID, library.produceVersions, at: leader) {
            [self] part in
            guard simulation.clock.monotonicNanoseconds() < deafUntil else {
                return receive(part, for: batch)
            }
            simulation.schedule(at: deafUntil) { [self] in
                client.process.run { [self] in receive(nil, for: batch) }
            }
        }
    }

    // MARK: Responses

    private func receive(_ part: ProduceResponse.PartitionProduceResponse?, for batch: Batch) {
        batch.isInFlight = false
        inFlightCount -= 1
        if let index = batches.firstIndex(where: { $0 === batch }) {
            if let part, part.errorCode == .none || part.errorCode == .duplicateSequenceNumber {
                acknowledge(index, at: part.baseOffset)
            } else {
                react(to: part?.errorCode ?? .requestTimedOut, index)
            }
        }
        sendDue()
        if inFlightCount == 0, batches.isEmpty || stop != nil { onRest(stop) }
    }

    private func acknowledge(_ index: Int, at offset: Offset) {
        let batch = batches.remove(at: index)
        if let sent = batch.sent { simulation.noteAcknowledged(sent, at: offset) }
        let end = Self.sequence(batch.sequence, plus: batch.records.count)
        if (end &- acknowledgedEnd) & .max < 1 << 30 { acknowledgedEnd = end }
        // librdkafka concludes that the earlier batches are stored too.
        guard library == .librdkafka else { return }
        for earlier in batches[..<index] { simulation.history.noteAcknowledged(earlier.records, at: nil) }
        batches.removeFirst(index)
    }

    private func react(to error: ErrorCode, _ index: Int) {
        let batch = batches[index]
        let isNext = batch.sequence == acknowledgedEnd
        let place = "partition \(partition), sequence \(batch.sequence)"
        simulation.trace.note("producer \(producerID), epoch \(epoch), \(place): \(error)")
        (batch.isRetry, target) = (true, nil)
        switch (library, error) {
        case (.java, .outOfOrderSequenceNumber) where !isNext: break
        case (.java, .outOfOrderSequenceNumber), (.java, .unknownProducerID): halt(.needsEpoch(error))
        case (.java, .messageTooLarge) where batch.records.count > 1: split(index)
        case (.librdkafka, .outOfOrderSequenceNumber): halt(isNext ? .failed(error) : .needsEpoch(error))
        case (.librdkafka, .unknownProducerID) where transactionalID != nil: halt(.needsEpoch(error))
        case _ where library.retries(after: error): break
        default: halt(.failed(error))
        }
        backOff()
    }

    private func halt(_ reason: Stop) {
        if case .failed = stop { return }
        stop = reason
    }

    /// The parts keep the sequence numbers of their records.
    private func split(_ index: Int) {
        let whole = batches[index]
        let parts = whole.records.enumerated().map { place, record in
            let part = Batch(
                [record], valueByteCount: whole.valueByteCount, whole.timestamp,
                sequence: Self.sequence(whole.sequence, plus: place))
            part.isRetry = true
            return part
        }
        batches.replaceSubrange(index...index, with: parts)
    }
}
