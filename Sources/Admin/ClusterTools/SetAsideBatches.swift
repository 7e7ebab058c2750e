import Base
public import DMQClient
public import KafkaProtocol
internal import Mirror
public import RecordFormat

/// A folder in which a broker keeps records outside its logs.
public struct SetAsideFolder: Sendable {
    public let broker: Int32
    public let entry: SetAsideResponse.Folder

    public var partition: TopicPartition {
        TopicPartition(topic: entry.topic, partition: entry.partitionIndex)
    }

    /// How far a restore has got.
    public var stage: SetAsideStage { SetAsideStage(rawValue: entry.stage) ?? .untouched }

    /// The folders of a broker. Kafka lists none.
    public static func all(of broker: Int32, _ admin: Admin) async throws(ClientError) -> [SetAsideFolder] {
        do throws(ClientError) {
            let request = SetAsideRequest(operation: SetAsideOperation.list.rawValue)
            return try await admin.setAside(request, at: broker).folders.map {
                SetAsideFolder(broker: broker, entry: $0)
            }
        } catch {
            guard case .link(.unsupportedAPI) = error else { throw error }
            return []
        }
    }

    /// Has the broker remember that a restore has begun, or has finished.
    public func noteRestore(isFinished: Bool, _ admin: Admin) async throws(ClientError) {
        let operation: SetAsideOperation = isFinished ? .endRestore : .beginRestore
        let request = SetAsideRequest(operation: operation.rawValue, path: entry.path)
        _ = try await admin.setAside(request, at: broker)
    }

    /// Removes the folder for good.
    public func discard(_ admin: Admin) async throws(ClientError) {
        let request = SetAsideRequest(operation: SetAsideOperation.discard.rawValue, path: entry.path)
        _ = try await admin.setAside(request, at: broker)
    }
}

/// Reads the folders of one partition as one sequence, by leader epoch and offset. Several replicas have
/// often set the same batch aside, and it comes once.
struct SetAsideBatches {
    typealias Batch = (header: RecordBatchHeader, bytes: [UInt8])

    private struct Source {
        let broker: Int32
        /// Nil after the last response.
        var request: SetAsideRequest?
        var batches: ArraySlice<Batch> = []
    }

    private let admin: Admin
    private var sources: [Source]

    init(_ folders: [SetAsideFolder], _ admin: Admin) {
        self.admin = admin
        sources = folders.map {
            Source(
                broker: $0.broker,
                request: SetAsideRequest(operation: SetAsideOperation.read.rawValue, path: $0.entry.path))
        }
    }

    mutating func next() async throws -> Batch? {
        for index in sources.indices { try await refill(index) }
        let first = sources.compactMap(\.batches.first).min {
            ($0.header.partitionLeaderEpoch, $0.header.baseOffset) < (
                $1.header.partitionLeaderEpoch, $1.header.baseOffset
            )
        }
        guard let first else { return nil }
        for index in sources.indices
        where sources[index].batches.first?.header.isCopy(of: first.header) == true {
            sources[index].batches.removeFirst()
        }
        return first
    }

    private mutating func refill(_ index: Int) async throws {
        while sources[index].batches.isEmpty, var request = sources[index].request {
            let response = try await admin.setAside(request, at: sources[index].broker)
            (request.segment, request.position) = (response.segment, response.position)
            sources[index].request = response.segment < .zero ? nil : request
            sources[index].batches = try Self.split(response.batches)[...]
        }
    }

    private static func split(_ bytes: [UInt8]) throws -> [Batch] {
        var (batches, position) = ([Batch](), 0)
        while let header = try PartitionCopy.wholeBatch(in: bytes.span.bytes, at: position) {
            let batch = Array(bytes[position..<position + header.byteCount])
            try RecordBatch.validate(batch.span.bytes, header: header)
            batches.append((header, batch))
            position += header.byteCount
        }
        return batches
    }
}

extension RecordBatchHeader {
    fileprivate func isCopy(of other: RecordBatchHeader) -> Bool {
        baseOffset == other.baseOffset && crc == other.crc
    }
}
