import RecordFormat
import SimulationKit
import SystemIO

@testable import LogStorage

/// A file in a log directory, outside the folder of the metadata log.
struct StoredFile {
    /// The raw value is the name without its number. A kind that is added here is damaged by all tests.
    enum Kind: String, CaseIterable {
        case log = ".log"
        case offsetIndex = ".index"
        case timeIndex = ".timeindex"
        case transactionIndex = ".txnindex"
        case producerSnapshot = ".snapshot"
        case leaderEpochs = "leader-epoch-checkpoint"
        case partitionMetadata = "partition.metadata"
        case purgedOffset = ".dmq_purgedoffset"
        case properties = "meta.properties"
        case recoveryPoints = "recovery-point-offset-checkpoint"
        case logStarts = "log-start-offset-checkpoint"
        case highWatermarks = "replication-offset-checkpoint"
        case cleanerOffsets = "cleaner-offset-checkpoint"
        case inventory = ".dmq_inventory"
        case brokerEpoch = ".dmq_brokerepoch"
        case cleanShutdown = ".kafka_cleanshutdown"
        case journal = "dmq-journal-"
        case lock = ".lock"

        static let ofSegments = [log, offsetIndex, timeIndex, transactionIndex, producerSnapshot]
        static let ofPartitions = ofSegments + [leaderEpochs, partitionMetadata, purgedOffset]
        static let ofDirectories = allCases.filter { !ofPartitions.contains($0) }
    }

    let path: String
    /// Nil for an unknown or a temporary file.
    let kind: Kind?
    let partition: TopicPartition?
    let baseOffset: Offset?

    private init(_ path: String) {
        let parts = path.utf8.split(separator: UInt8(ascii: "/"))
        let name = parts[parts.count - 1]
        let digits = UInt8(ascii: "0")...UInt8(ascii: "9")
        self.path = path
        kind = Kind(rawValue: String(decoding: name.filter { !digits.contains($0) }, as: UTF8.self))
        let folder = LogLayout.parse(directoryName: String(decoding: parts[parts.count - 2], as: UTF8.self))
        partition = folder?.suffix == nil ? folder?.partition : nil
        baseOffset = Int64(String(decoding: name.prefix(20), as: UTF8.self)).map { Offset($0) }
    }

    /// The files whose paths begin with `prefix`, in the order of their paths.
    static func all(on disk: SimulatedDisk, prefix: String = "/") -> [StoredFile] {
        disk.allPaths.filter { $0.hasPrefix(prefix) && !$0.hasPrefix("/data/__cluster_metadata-0/") }
            .map(StoredFile.init)
    }

    /// Reads a segment without the storage engine.
    /// - Parameter isActive: whether the file may end in preallocated zeros.
    /// - Returns: the valid batches, also those behind damage, and whether they fill the file.
    func batches(on disk: SimulatedDisk, isActive: Bool = false) -> (
        headers: [RecordBatchHeader], isWhole: Bool
    ) {
        guard let bytes = disk.writtenBytes(path), !disk.isUnreadable(path) else { return ([], false) }
        let headers = Self.batches(in: bytes).map(\.header)
        let rest = bytes.dropFirst(headers.reduce(0) { $0 + $1.byteCount })
        return (headers, rest.allSatisfy { isActive && $0 == 0 })
    }

    /// The bytes of a segment up to the end of its last valid batch, so without preallocated zeros.
    static func usedBytes(of bytes: [UInt8]) -> [UInt8] {
        Array(bytes.prefix(batches(in: bytes).last?.positions.upperBound ?? 0))
    }

    /// Finds the batches with valid checksums in any bytes.
    static func batches(in bytes: [UInt8]) -> [(header: RecordBatchHeader, positions: Range<Int>)] {
        var found: [(header: RecordBatchHeader, positions: Range<Int>)] = []
        var position = 0
        let (last, magic) = (bytes.count - RecordBatchHeader.byteCount, RecordBatchHeader.magicPosition)
        while position <= last {
            if bytes[position + magic] == 2,
                let header = validBatch(bytes.span.bytes.extracting(position..<bytes.count))
            {
                found.append((header, position..<position + header.byteCount))
                position += header.byteCount
            } else {
                position += 1
            }
        }
        return found
    }

    private static func validBatch(_ bytes: RawSpan) -> RecordBatchHeader? {
        guard let header = try? RecordBatchHeader(parsing: bytes), header.byteCount <= bytes.byteCount,
            (try? RecordBatch.validate(bytes.extracting(0..<header.byteCount), header: header)) != nil
        else { return nil }
        return header
    }
}
