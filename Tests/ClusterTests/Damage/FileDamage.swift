import Base
import RecordFormat
import SimulationKit

/// What can happen to a file that was synced.
enum FileDamage: CaseIterable {
    case headerBit, bodyBit, zeroedBlock, cut, missing, olderVersion, readError

    private static let sectorByteCount = 512
    /// The checksum of a batch does not cover its base offset, length, leader epoch and magic.
    private static let uncheckedByteCount = 17

    /// - Parameter versions: earlier contents of the file. Without one, its older version is the empty file.
    /// - Returns: what was done; nil if the file has no bytes for it.
    func apply(
        to file: StoredFile, on disk: SimulatedDisk, versions: [[UInt8]], _ random: inout SeededGenerator
    ) -> String? {
        guard var bytes = disk.writtenBytes(file.path) else { return nil }
        if self == .missing {
            disk.erase(file.path)
            return "\(file.path): missing"
        }
        // Active indexes and journals end in zeros that nothing reads.
        guard let last = bytes.lastIndex(where: { $0 != 0 }) else { return nil }
        var position = Int.random(in: target(in: file, on: disk, 0..<last + 1, &random), using: &random)
        if self == .zeroedBlock { position = bytes[position...].firstIndex { $0 != 0 } ?? last }
        let start = position - position % Self.sectorByteCount
        let sector = start..<min(start + Self.sectorByteCount, bytes.count)
        let bit = UInt8.random(in: 0...7, using: &random)
        switch self {
        case .headerBit, .bodyBit: bytes[position] ^= 1 << bit
        case .zeroedBlock: for index in sector { bytes[index] = 0 }
        case .cut: bytes.removeSubrange(position...)
        case .olderVersion:
            let content = { (all: [UInt8]) in file.kind == .log ? StoredFile.usedBytes(of: all) : all }
            let current = content(bytes)
            bytes = versions.filter { content($0) != current }.randomElement(using: &random) ?? []
        case .missing, .readError: break
        }
        disk.overwrite(file.path, with: bytes)
        if self == .readError { disk.makeUnreadable(file.path, sector) }
        return "\(file.path): \(self) at \(position).\(bit) of \(last + 1), \(bytes.count) bytes left"
    }

    /// The positions that the damage may hit.
    private func target(
        in file: StoredFile, on disk: SimulatedDisk, _ used: Range<Int>, _ random: inout SeededGenerator
    ) -> Range<Int> {
        let headers = file.kind == .log ? file.batches(on: disk).headers : []
        guard let index = headers.indices.randomElement(using: &random) else {
            return self == .headerBit ? used.prefix(4) : used
        }
        let start = headers[..<index].reduce(0) { $0 + $1.byteCount }
        let batch = start..<start + headers[index].byteCount
        switch self {
        case .headerBit:
            // A base offset that moves within a gap of compaction cannot be told from a true one.
            let isDense = zip(headers, headers.dropFirst()).allSatisfy { $0.nextOffset == $1.baseOffset }
            let hasGaps = !isDense || headers[0].baseOffset != file.baseOffset
            // Scripts trim two records, and a log forgets the leader epochs below its start.
            let count = headers[index].baseOffset < Offset(2) ? 12 : Self.uncheckedByteCount
            return batch.prefix(count).dropFirst(hasGaps ? 8 : 0)
        case .bodyBit: return batch.dropFirst(Self.uncheckedByteCount)
        // A cut between two batches leaves a well-formed file.
        case .cut where random.chance(1, in: 2): return batch.prefix(1)
        default: return used
        }
    }
}

/// The files of a disk at one moment.
struct DiskImage {
    private(set) var files: [String: [UInt8]] = [:]

    init(of disk: SimulatedDisk) { for path in disk.allPaths { files[path] = disk.writtenBytes(path) } }

    func write(to disk: SimulatedDisk) {
        for (path, bytes) in files.sorted(by: { $0.key < $1.key }) { disk.plant(path, bytes) }
    }
}
