internal import Base
internal import BrokerCore
internal import Coordinators
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import SystemIO

/// The log of a coordinator: the replica of its partition that this broker leads. On the lane that owns the
/// partition.
final class ReplicatedCoordinatorLog: CoordinatorLog, ProduceWaiter {
    let partition: TopicPartition
    private let core: LaneCore
    private let codec: CompressionCodec
    private let compressor = Compressor()
    /// Called when appended records are committed (nil), or lost.
    var finished: (ReplicaError?) -> Void = { _ in }
    /// How the transactions that the next appends open were confirmed.
    var verification = TransactionVerification.Requirement.none

    init(_ partition: TopicPartition, codec: CompressionCodec, core: LaneCore) {
        self.partition = partition
        self.codec = codec
        self.core = core
    }

    var highWatermark: Offset {
        do {
            return try core.leader(of: partition).log.highWatermark
        } catch {
            return Offset(-1)
        }
    }

    var isReplicated: Bool { (try? core.leader(of: partition))?.assignment.replicas.count ?? 0 > 1 }

    func append(
        _ records: [CoordinatorRecordBytes], _ kind: CoordinatorBatchKind, at timestamp: Timestamp
    ) throws(CoordinatorLogError) -> Offset {
        var builder = RecordBatchBuilder(codec: codec)
        var markerVersion: Int16 = 0
        switch kind {
        case .plain: break
        case .transactional(let producer):
            builder.isTransactional = true
            builder.producerID = producer.id
            builder.producerEpoch = producer.epoch
        case .marker(let producer, let version):
            builder = RecordBatchBuilder(
                isTransactional: true, isControl: true, producerID: producer.id,
                producerEpoch: producer.epoch)
            markerVersion = version
        }
        for record in records {
            if let value = record.value {
                builder.append(timestamp: timestamp, key: record.key.span.bytes, value: value.span.bytes)
            } else {
                builder.append(timestamp: timestamp, key: record.key.span.bytes, value: nil)
            }
        }
        let batch: [UInt8]
        do {
            batch = try builder.finish(compressor: compressor)
        } catch {
            throw .tooLarge
        }
        do {
            let leader = try core.leader(of: partition)
            let appended = try leader.append(
                BufferSlice(IOBuffer(copying: batch)), acks: .all, origin: .coordinator,
                options: AppendOptions(verification: verification, markerVersion: markerVersion),
                waiter: self,
                part: 0)
            return appended.result.lastOffset + 1
        } catch {
            let mapped = ErrorMapping.coordinatorError(error)
            if case .notLeader = error { throw mapped }
            core.logger.log(
                .warn, "records of a coordinator not appended",
                [LogField("partition", partition), LogField("reason", error)])
            throw mapped
        }
    }

    func appendFinished(part: Int, error: ReplicaError?) { finished(error) }
}

extension ErrorMapping {
    /// The coordinator's view of an append that failed.
    static func coordinatorError(_ error: ReplicaError) -> CoordinatorLogError {
        switch error {
        case .notEnoughReplicas, .log(_, .noSpace), .log(_, .tooManyOpenFiles), .log(_, .awaitsRepair),
            .log(_, .diskHangs), .log(_, .awaitsFileWork):
            .unavailable
        case .log(_, .batchTooLarge), .log(_, .appendTooLarge): .tooLarge
        case .log(_, .producer(let error)): .refused(code(error))
        default: .notLeader
        }
    }
}
