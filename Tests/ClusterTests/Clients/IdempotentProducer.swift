import Base
import KafkaProtocol
import RecordFormat

/// Writes to all partitions in bursts, each batch until it is acknowledged (KIP-98). Each partition has a
/// producer ID of its own, and the libraries take turns.
final class IdempotentProducer: SimulatedClient {
    private struct Stream {
        let library: ProducerLibrary
        let window: BatchWindow
        var producerID = ProducerID.none
        var epoch = ProducerEpoch.none
        /// How far the records' timestamps lie before the present; nil if they have none.
        var ageMilliseconds: Int64?
        var isAskingForID = false
    }

    /// The topic's `max.message.bytes`.
    static let maximumBatchByteCount = 4000
    private static let ages: [Int64?] = [0, 2 * 86_400_000, -1_800_000, nil]

    private var streams: [Stream] = []

    override func start() {
        activity = "writes"
        for partition in 0..<ClusterSimulation.partitionCount {
            let library = ProducerLibrary.allCases[(partition + Int(simulation.seed % 2)) % 2]
            let window = BatchWindow(partition, self, library)
            window.onRest = { [unowned self] in rest(partition, because: $0) }
            streams.append(Stream(library: library, window: window))
            askForID(partition)
            write(to: partition)
        }
    }

    /// Sequence numbers and epochs start shortly before their maximum, so that every run has them wrap.
    private func askForID(_ partition: Int) {
        streams[partition].isAskingForID = true
        ask(InitProducerIDRequest(transactionalID: nil), 4...4, of: anyNode) { [self] answer in
            if isFinished { return }
            guard let body = answer?.body, body.errorCode == .none else {
                return later(20...80) { [self] in askForID(partition) }
            }
            let epoch = ProducerEpoch(.max - Int16(random.next() % 3))
            streams[partition].isAskingForID = false
            (streams[partition].producerID, streams[partition].epoch) = (body.producerID, epoch)
            streams[partition].ageMilliseconds = Self.ages[Int(random.next() % UInt64(Self.ages.count))]
            // No batch of the first window has the number 0, which only a producer's first batch has in
            // practice.
            let sequence = random.chance(1, in: 2) ? 0 : Int32.max - 15 - Int32(random.next() % 15)
            streams[partition].window.begin(body.producerID, epoch, sequence: sequence)
        }
    }

    private func write(to partition: Int) {
        if isEnding {
            isFinished = streams.allSatisfy(\.window.isEmpty)
            if !streams[partition].window.isEmpty { later(10...30) { [self] in write(to: partition) } }
            return
        }
        let stream = streams[partition]
        let count = 1 + Int64(random.next() % UInt64(BatchWindow.size))
        for _ in 0..<count where stream.window.hasRoom && !stream.isAskingForID {
            // Java guesses the size of a compressed batch, and splits one that is too large.
            let isTooLarge = stream.library == .java && random.chance(1, in: 40)
            let records = simulation.history.begin(
                isTooLarge ? 3 : 1 + Int(random.next() % 3), in: partition, writer: process.id)
            stream.window.add(
                records,
                valueByteCount: isTooLarge ? Self.maximumBatchByteCount / 3 : Int(random.next() % 500),
                timestamp: stream.ageMilliseconds.map { Timestamp(now.rawValue - $0) } ?? .none)
        }
        later(1...40 * count) { [self] in write(to: partition) }
    }

    private func rest(_ partition: Int, because stop: BatchWindow.Stop?) {
        switch stop {
        case .failed(let error):
            let library = streams[partition].library
            simulation.fail("\(library) gives records of partition \(partition) up after \(error)")
        case .needsEpoch: bumpEpoch(partition)
        // As after a record that has expired before it was sent.
        case nil: if random.chance(1, in: 12) { bumpEpoch(partition) }
        }
    }

    private func bumpEpoch(_ partition: Int) {
        let stream = streams[partition]
        guard stream.epoch.rawValue < .max else { return askForID(partition) }
        streams[partition].epoch = ProducerEpoch(stream.epoch.rawValue + 1)
        stream.window.begin(stream.producerID, streams[partition].epoch)
    }
}
