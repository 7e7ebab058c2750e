internal import Coordinators
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import SystemIO

/// Why a coordinator's log could not be read.
enum CoordinatorReplayError: Error, CustomStringConvertible {
    case replica(ReplicaError)
    case io(IOError)
    case batch(Offset, RecordBatchError)
    case record(Offset, ProtocolError)
    case truncated(Offset)

    var description: String {
        switch self {
        case .replica(let error): "\(error)"
        case .io(let error): "\(error)"
        case .batch(let offset, let error): "the batch at \(offset): \(error)"
        case .record(let offset, let error): "the record at \(offset): \(error)"
        case .truncated(let offset): "the batch at \(offset) is cut off"
        }
    }
}

/// Reads a partition of a coordinator's topic into a state machine, a piece at a time, so that nothing else
/// of the lane waits for long.
struct CoordinatorReplay {
    private struct Entry {
        let offset: Offset
        let timestamp: Timestamp
        let key: [UInt8]
        let value: [UInt8]?
    }

    private(set) var nextOffset: Offset?
    private(set) var recordCount = 0
    private let decompressor = Decompressor()
    private var buffer = IOBuffer.forJob(byteCount: 64 << 10)

    /// How many bytes are read in one go, where the first batch is not larger: up to 1,000 offsets.
    private static let pieceByteCount = 64 << 10

    /// Finds the next piece of the log, which `read` can then read without waiting for the disk.
    func nextPiece(of leader: LeaderReplica, _ access: DiskAccess) throws(ReplicaError) -> LogSlice? {
        let from = start(in: leader.log)
        if from >= leader.log.logEndOffset { return nil }
        return try leader.read(
            from: from, maximumByteCount: Self.pieceByteCount, limit: .logEnd, access: access.verifying
        ).slice
    }

    private func start(in log: PartitionLog) -> Offset {
        max(nextOffset ?? log.logStartOffset, log.logStartOffset)
    }

    /// Replays the result of `nextPiece`.
    /// - Returns: whether the end of the log has been reached.
    mutating func read(
        _ piece: LogSlice?, of leader: LeaderReplica, into machine: some CoordinatorMachine
    ) throws(CoordinatorReplayError) -> Bool {
        let from = start(in: leader.log)
        nextOffset = from
        if from >= leader.log.logEndOffset { return true }
        guard let slice = piece else {
            // What is appended and not written yet comes with the next turn; there may be nothing else.
            if leader.log.writtenEndOffset < leader.log.logEndOffset { return false }
            nextOffset = leader.log.logEndOffset
            return true
        }
        var position = slice.position
        let end = slice.position + Int64(slice.byteCount)
        while position < end {
            let header = try batch(slice.file, at: position, end: end)
            try replayBatch(header, into: machine)
            position += Int64(header.byteCount)
            nextOffset = header.nextOffset
        }
        return (nextOffset ?? from) >= leader.log.logEndOffset
    }

    /// Reads one batch to the start of the buffer.
    private mutating func batch(
        _ file: any File, at position: Int64, end: Int64
    ) throws(CoordinatorReplayError) -> RecordBatchHeader {
        let place = nextOffset ?? .zero
        var window = BatchWindow(FileBatchSource(file), upTo: end, buffer: buffer)
        let found: Result<RecordBatchHeader, RecordBatchError>
        do { found = try window.readBatch(at: position, available: Int(end - position)) } catch {
            throw .io(error)
        }
        buffer = window.buffer
        switch found {
        case .success(let header): return header
        case .failure(.truncated): throw .truncated(place)
        case .failure(let error): throw .batch(place, error)
        }
    }

    private mutating func replayBatch(
        _ header: RecordBatchHeader, into machine: some CoordinatorMachine
    ) throws(CoordinatorReplayError) {
        let entries = try entries(of: header)
        let producer = CoordinatorProducer(id: header.producerID, epoch: header.producerEpoch)
        if header.attributes.isControl {
            guard let marker = entries.first, let isCommit = Self.isCommit(marker) else { return }
            machine.replayMarker(by: producer, isCommit: isCommit)
        } else {
            try replay(entries, by: header.attributes.isTransactional ? producer : nil, into: machine)
        }
    }

    /// Nil for a control record that ends no transaction.
    private static func isCommit(_ entry: Entry) -> Bool? {
        guard entry.key.count >= 4 else { return nil }
        switch Int16(entry.key[2]) << 8 | Int16(entry.key[3]) {
        case ControlRecordType.abort.rawValue: return false
        case ControlRecordType.commit.rawValue: return true
        default: return nil
        }
    }

    private func entries(of header: RecordBatchHeader) throws(CoordinatorReplayError) -> [Entry] {
        do {
            return try RecordBatch.records(
                of: buffer.bytes(0..<header.byteCount), header: header, decompressor: decompressor
            ).compactMap { record in
                record.key.map {
                    Entry(offset: record.offset, timestamp: record.timestamp, key: $0, value: record.value)
                }
            }
        } catch {
            throw .batch(header.baseOffset, error)
        }
    }

    private mutating func replay(
        _ entries: [Entry], by producer: CoordinatorProducer?, into machine: some CoordinatorMachine
    ) throws(CoordinatorReplayError) {
        for entry in entries {
            do {
                if let value = entry.value {
                    try machine.replay(
                        key: entry.key.span.bytes, value: value.span.bytes, by: producer, at: entry.timestamp)
                } else {
                    try machine.replay(
                        key: entry.key.span.bytes, value: nil, by: producer, at: entry.timestamp)
                }
            } catch {
                throw .record(entry.offset, error)
            }
            recordCount += 1
        }
    }
}
