import Base
import RecordFormat
import RemoteLog
import SimulationKit
import SystemIO

@testable import Broker
@testable import BrokerCore
@testable import LogStorage

/// A batch with a valid checksum in a file, an object or a response.
struct FoundBatch {
    let header: RecordBatchHeader
    let positions: Range<Int>
    private let source: [UInt8]

    var offsets: Range<Int64> { header.baseOffset.rawValue..<header.nextOffset.rawValue }

    /// Empty for a marker.
    var entries: [ScriptedWriter.Entry] {
        if header.attributes.isControl { return [] }
        let bytes = source
        let records = try? RecordBatch.records(
            of: bytes.span.bytes.extracting(positions), header: header, decompressor: Decompressor())
        return (records ?? []).map {
            .init(offset: $0.offset, key: $0.key.map { Array($0) }, value: $0.value.map { Array($0) })
        }
    }

    static func all(in bytes: [UInt8]?) -> [FoundBatch] {
        guard let bytes else { return [] }
        return StoredFile.batches(in: bytes).map {
            FoundBatch(header: $0.header, positions: $0.positions, source: bytes)
        }
    }

    /// In a journal, the name of a topic comes directly before its batches.
    static func inJournal(_ bytes: [UInt8]) -> [TopicPartition: [FoundBatch]] {
        let names = TopicShape.all.map {
            (partition: $0.partition, bytes: Array($0.partition.topic.utf8)[...])
        }
        var found: [TopicPartition: [FoundBatch]] = [:]
        var (owner, end): (TopicPartition?, Int) = (nil, 0)
        for batch in all(in: bytes) {
            let start = batch.positions.lowerBound
            if start != end {
                owner = names.first { bytes[..<start].suffix($0.bytes.count) == $0.bytes }?.partition
            }
            end = batch.positions.upperBound
            if let owner { found[owner, default: []].append(batch) }
        }
        return found
    }
}

/// The intact batches of one partition on one disk, or in the bucket.
struct FoundCopy: CustomStringConvertible {
    /// Nil for the bucket.
    let node: Int32?
    var segments: [FoundBatch] = []
    /// Only batches above the recovery point: the others are the remains of retired frames.
    var journal: [FoundBatch] = []
    var recoveryPoint: Int64 = 0

    /// The end up to which this copy can continue the log. Holes below the recovery point do not limit it,
    /// because the node knows of them and can fill them. The first hole above that point does.
    func unbrokenEnd(replaysJournal: Bool) -> Int64 {
        let fileEnd = segments.map(\.offsets.upperBound).max() ?? 0
        if node == nil { return fileEnd }
        let offsets = Set((segments + (replaysJournal ? journal : [])).flatMap(\.offsets))
        // A journal can only continue segments that reach it.
        var end = min(recoveryPoint, fileEnd)
        while offsets.contains(end) { end += 1 }
        return max(end, recoveryPoint)
    }

    var description: String {
        let stored = rangeText(segments.flatMap(\.offsets))
        guard let node else { return "bucket \(stored)" }
        return
            "b\(node) \(stored), journal \(rangeText(journal.flatMap(\.offsets)))"
            + ", recovery point \(recoveryPoint)"
    }
}

/// Reads the disks and the bucket without the storage engine. A tail in memory counts as part of its segment.
struct DiskSurvey {
    private(set) var copies: [TopicPartition: [FoundCopy]] = [:]

    init(_ cluster: ScriptedCluster, _ store: SimulatedObjectStore, journalsOf journaled: [Int32]) {
        for server in cluster.servers { read(server, withJournals: journaled.contains(server.id)) }
        for partition in TopicShape.partitions(.tiered) {
            // An upload that is not committed may have records of a deposed leader, so it is no copy.
            guard let log = CommittedLog(partition, cluster.simulation.metadata) else { continue }
            let batches = log.manifest.flatMap { FoundBatch.all(in: store.objects[log.keys.key(of: $0)]) }
            copies[partition, default: []].append(FoundCopy(node: nil, segments: batches))
        }
    }

    private mutating func read(_ server: SimulatedServer, withJournals: Bool) {
        let (disk, files) = (server.disk, StoredFile.all(on: server.disk))
        let journals = files.filter { withJournals && $0.kind == .journal }.map {
            FoundBatch.inJournal(disk.writtenBytes($0.path) ?? [])
        }
        let points: [[Substring]] = files.filter { $0.kind == .recoveryPoints }.flatMap {
            disk.lines(of: $0.path)
        }.map {
            $0.split(separator: " ")
        }
        let segments = Dictionary(grouping: files.filter { $0.kind == .log }, by: \.partition)
        for shape in TopicShape.all where shape.replicas.contains(server.id) {
            let partition = shape.partition
            let point =
                points.filter { String($0[0]) == partition.topic }.compactMap { Int64($0[2]) }.max() ?? 0
            var copy = FoundCopy(node: server.id, recoveryPoint: point)
            copy.segments = (segments[partition] ?? []).flatMap {
                FoundBatch.all(in: disk.writtenBytes($0.path))
            }
            if !copy.segments.isEmpty,
                let tail = server.node?.log(of: partition)?.writer.durability.tailContents?.bytes
            {
                copy.segments += FoundBatch.all(in: [UInt8](copying: tail.bytes))
            }
            copy.journal = journals.flatMap { $0[partition] ?? [] }.filter { $0.offsets.lowerBound >= point }
            copies[partition, default: []].append(copy)
        }
    }
}

/// A folder in which a node keeps records that it has removed from a log.
struct FoundSetAside {
    let name: String
    let partition: TopicPartition?
    let reportsLoss: Bool
    let batches: [FoundBatch]

    /// The folder of a journal belongs to no single topic.
    var isOfJournal: Bool { partition?.topic == "dmq-journal" }

    static func all(in cluster: ScriptedCluster) -> [FoundSetAside] {
        cluster.servers.flatMap { server in
            let paths = server.disk.allPaths
            return paths.filter { $0.hasSuffix("-stray/set-aside.properties") }.map { path in
                let folder = LogLayout.parent(of: path)
                let files = paths.filter { $0.hasPrefix(folder + "/") }
                return FoundSetAside(
                    name: "b\(server.id) \(folder)",
                    partition: LogLayout.parse(directoryName: String(folder.split(separator: "/")[1]))?
                        .partition,
                    reportsLoss: server.disk.lines(of: path).contains("loss=true"),
                    batches: files.flatMap { FoundBatch.all(in: server.disk.writtenBytes($0)) })
            }
        }
    }
}

extension SimulatedDisk {
    fileprivate func lines(of path: String) -> [String] {
        (writtenBytes(path) ?? []).split(separator: UInt8(ascii: "\n")).map {
            String(decoding: $0, as: UTF8.self)
        }
    }
}

/// Formats offsets as in `[0-4 7]`.
func rangeText(_ offsets: [Int64]) -> String {
    let all = Set(offsets)
    let firsts = all.filter { !all.contains($0 - 1) }.sorted()
    let lasts = all.filter { !all.contains($0 + 1) }.sorted()
    return "[" + zip(firsts, lasts).map { $0 == $1 ? "\($0)" : "\($0)-\($1)" }.joined(separator: " ") + "]"
}
