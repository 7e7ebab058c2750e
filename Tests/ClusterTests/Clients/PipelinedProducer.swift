import Base
import KafkaProtocol
import RecordFormat

/// An idempotent producer with five requests in flight for each partition. Only for runs in which nothing
/// fails: a leader that has acknowledged once must accept all further requests in their order.
final class PipelinedProducer: SimulatedClient {
    private struct Stream {
        var sequence: Int32 = 0
        /// In the order of their sequence numbers.
        var unacknowledged: [SentBatch] = []
        var inFlightCount = 0
        var hasFailed = false
        /// The broker that has acknowledged last.
        var leader: Int32?
    }

    private static let windowCount = 5

    private var producerID = ProducerID.none
    private var epoch = ProducerEpoch(0)
    private var streams = [Stream](repeating: Stream(), count: ClusterSimulation.partitionCount)

    override func start() {
        activity = "asks for a producer ID"
        ask(InitProducerIDRequest(transactionalID: nil), 4...4, of: anyNode) { [self] answer in
            guard let body = answer?.body, body.errorCode == .none else {
                if isEnding { isFinished = true }
                return later(20...80) { [self] in start() }
            }
            (producerID, epoch) = (body.producerID, body.producerEpoch)
            activity = "writes"
            for partition in streams.indices { work(on: partition) }
        }
    }

    private func work(on partition: Int) {
        if isEnding && streams.allSatisfy(\.unacknowledged.isEmpty) {
            isFinished = true
            return
        }
        let stream = streams[partition]
        if stream.hasFailed {
            if stream.inFlightCount == 0 {
                streams[partition].hasFailed = false
                for batch in stream.unacknowledged { send(batch) }
            }
        } else if !isEnding, stream.unacknowledged.count < (stream.leader == nil ? 1 : Self.windowCount) {
            writeNext(to: partition)
        }
        later(streams[partition].hasFailed ? 10...30 : 0...8) { [self] in work(on: partition) }
    }

    private func writeNext(to partition: Int) {
        do {
            let batch = try SentBatch(
                partition: partition, records: simulation.history.begin(1, in: partition), valueByteCount: 20,
                timestamp: now, producerID: producerID, epoch: epoch, sequence: streams[partition].sequence)
            streams[partition].sequence += 1
            streams[partition].unacknowledged.append(batch)
            send(batch)
        } catch {
            simulation.fail("no batch: \(error)")
        }
    }

    private func send(_ batch: SentBatch) {
        let (partition, leader) = (batch.partition, leaders[batch.partition])
        guard leader > 0 else {
            streams[partition].hasFailed = true
            return findLeaders()
        }
        streams[partition].inFlightCount += 1
        produce(batch, 9...12, at: leader) { [self] part in
            streams[partition].inFlightCount -= 1
            if let part, part.errorCode == .none {
                simulation.noteAcknowledged(batch, at: part.baseOffset)
                streams[partition].unacknowledged.removeAll { $0.records == batch.records }
                streams[partition].leader = leader
                return
            }
            if streams[partition].leader == leader, simulation.decision(about: partition)?.leader == leader {
                let answer = part.map { "\($0.errorCode)" } ?? "no answer"
                simulation.fail("a pipelined producer gets \(answer) in partition \(partition)")
            }
            streams[partition].hasFailed = true
            streams[partition].leader = nil
        }
    }
}
