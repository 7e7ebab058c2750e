import Base
import KafkaProtocol
import RecordFormat

/// Reads the committed records of a partition, as a consumer does.
final class PartitionReader {
    let partition: Int
    private(set) var position: Offset
    /// The offset before which all records were read when the last answer came: the last stable offset.
    private(set) var stableOffset = Offset(-1)
    /// Everything was read that could be.
    var isAtEnd: Bool { stableOffset >= .zero && position >= stableOffset }
    private unowned let client: SimulatedClient
    private let onRecord: (_ record: Int, _ offset: Int64) -> Void
    private var isAsking = false
    /// For the report of a failure.
    private(set) var lastCode = ErrorCode.none

    init(
        _ partition: Int, from position: Offset, _ client: SimulatedClient,
        onRecord: @escaping (_ record: Int, _ offset: Int64) -> Void
    ) {
        self.partition = partition
        self.position = position
        self.client = client
        self.onRecord = onRecord
    }

    /// Only another answer tells whether everything is read.
    func forgetEnd() { stableOffset = Offset(-1) }

    /// - Parameter done: called when an answer has come, or none will.
    func fetch(_ done: @escaping () -> Void) {
        let leader = client.leaders[partition]
        guard leader > 0, !isAsking else {
            client.findLeaders()
            return done()
        }
        isAsking = true
        let request = FetchRequest(
            maxWaitMilliseconds: 50, minBytes: 1, isolationLevel: 1,
            topics: [
                .init(
                    topic: ClusterSimulation.topic,
                    partitions: [
                        .init(partition: Int32(partition), fetchOffset: position, partitionMaxBytes: 8000)
                    ])
            ])
        client.ask(request, 11...12, of: leader) { [self] answer in
            isAsking = false
            if let answer, let part = answer.body.responses.first?.partitions.first {
                handlePartitionData(part, answer.frame.bytes)
            } else {
                client.findLeaders()
            }
            done()
        }
    }

    /// Instead of a time: the log start offset.
    private static let earliest: Int64 = -2

    /// Goes on at the beginning of the log if the records before it were deleted.
    private func findStart() {
        guard position.rawValue < client.simulation.history.deletedEnd[partition] else { return }
        let request = ListOffsetsRequest(
            topics: [
                .init(
                    name: ClusterSimulation.topic,
                    partitions: [
                        .init(partitionIndex: Int32(partition), timestamp: Self.earliest)
                    ])
            ])
        client.ask(request, 5...7, of: client.leaders[partition]) { [self] answer in
            guard let part = answer?.body.topics.first?.partitions.first, part.errorCode == .none else {
                return
            }
            let start = part.offset.rawValue
            if start > client.simulation.history.deletedEnd[partition] {
                client.simulation.fail("partition \(partition) begins at \(start), more than was deleted")
            }
            position = max(position, part.offset)
        }
    }

    private func handlePartitionData(_ part: FetchResponse.PartitionData, _ frame: RawSpan) {
        lastCode = part.errorCode
        switch part.errorCode {
        case .none: break
        case .offsetOutOfRange:
            // A broker that does not know yet that another leads may have a shorter log.
            client.findLeaders()
            return findStart()
        case _ where part.errorCode.isRetriable: return client.findLeaders()
        default:
            return client.simulation.fail(
                "partition \(partition): a consumer at \(position) gets \(part.errorCode)")
        }
        stableOffset = part.lastStableOffset
        guard let range = part.records?.range else { return }
        do {
            try readBatches(frame.extracting(range), AbortedTransactions(part.abortedTransactions ?? []))
        } catch {
            client.simulation.fail("partition \(partition): a consumer cannot read: \(error)")
        }
    }

    private func readBatches(_ bytes: RawSpan, _ aborted: AbortedTransactions) throws {
        var filter = aborted
        var start = 0
        while bytes.byteCount - start >= RecordBatchHeader.byteCount {
            let rest = bytes.extracting(start..<bytes.byteCount)
            let header = try RecordBatchHeader(parsing: rest)
            if header.byteCount > rest.byteCount { return }
            let batch = rest.extracting(0..<header.byteCount)
            try RecordBatch.validate(batch, header: header)
            start += header.byteCount
            if header.baseOffset > position {
                client.simulation.fail(
                    "partition \(partition): a consumer finds \(header.baseOffset) after \(position)")
            }
            if !filter.hides(header) {
                let records = try RecordBatch.records(
                    of: batch, header: header, decompressor: Decompressor())
                for record in records where record.offset >= position {
                    guard let key = record.key, let number = Int(String(decoding: key, as: UTF8.self)) else {
                        client.simulation.fail("partition \(partition): a record without a number")
                        continue
                    }
                    onRecord(number, record.offset.rawValue)
                }
            }
            position = max(position, header.nextOffset)
        }
    }
}

/// Reads everything from the beginning, when all else is over.
final class HistoryReader: SimulatedClient {
    private(set) var found = [[(offset: Int64, record: Int)]](
        repeating: [], count: ClusterSimulation.partitionCount)
    private var readers: [PartitionReader] = []

    override func start() {
        readers = found.indices.map { partition in
            PartitionReader(partition, from: .zero, self) { [self] record, offset in
                found[partition].append((offset, record))
            }
        }
        for reader in readers { read(reader) }
    }

    private func read(_ reader: PartitionReader) {
        reader.fetch { [self] in
            activity = readers.map {
                let end = "\($0.position) of \($0.stableOffset)"
                return "\($0.partition): \(end) at \(leaders[$0.partition]), \($0.lastCode)"
            }.joined(separator: "; ")
            if reader.isAtEnd {
                isFinished = readers.allSatisfy(\.isAtEnd)
                return
            }
            later(1...5) { [self] in read(reader) }
        }
    }
}
