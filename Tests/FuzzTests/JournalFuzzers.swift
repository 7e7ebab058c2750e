internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// A journal under any bytes. A mutation rarely keeps a checksum, so the second fuzzer puts its input into a
/// valid frame.
let journalFuzzers = [
    Fuzzer(
        name: "journal", seeds: { [journal([entry(kind: 1), entry(kind: 2) + entry(kind: 3)])] },
        run: fuzzJournal),
    Fuzzer(
        name: "journal-entries", seeds: { [entry(kind: 1), entry(kind: 2) + entry(kind: 3)] },
        run: { try fuzzJournal(journal([$0])) }),
]

private func fuzzJournal(_ input: [UInt8]) throws {
    try withFile(of: input) { fileSystem, path in
        let contents = try JournalContents(reading: try fileSystem.open(path, .read))
        let sequences = contents.liveFrames.map(\.sequence).filter {
            $0 <= contents.frames.last?.durableSequence ?? 0
        }
        guard contents.damage != nil || zip(sequences, sequences.dropFirst()).allSatisfy({ $0 &+ 1 == $1 })
        else {
            throw FuzzFailure("a gap between durable frames is not reported")
        }
        try ReplayPlan(JournalContents(reading: try fileSystem.open(path, .read), keepsBytes: false))
            .forEachPart { _ in }
        for frame in contents.frames {
            for entry in try contents.entries(of: frame) {
                guard entry.batches.range.upperBound <= frame.position + frame.byteCount else {
                    throw FuzzFailure("an entry reaches beyond its frame")
                }
                guard !entry.partition.topic.contains("/"), entry.partition.partition >= 0 else {
                    throw FuzzFailure("an entry names a path outside its log directory")
                }
            }
        }
    }
}

/// A journal with one frame for each element. JournalFormat.swift has the format.
private func journal(_ frames: [[UInt8]]) -> [UInt8] {
    let salt: UInt64 = 0x5A17
    var header = ByteWriter()
    header.write(UInt32(2))
    header.write(salt)
    var bytes = blocks("DMQJ", header.bytes)
    for (index, entries) in frames.enumerated() {
        var frame = ByteWriter()
        frame.write(salt)
        frame.write(UInt64(index + 1))
        frame.write(UInt64(1))
        frame.write(UInt32(44 + entries.count))
        frame.write(UInt64(index))
        bytes += blocks("DMQG", frame.bytes + entries)
    }
    return bytes
}

private func blocks(_ magic: String, _ checked: [UInt8]) -> [UInt8] {
    let buffer = IOBuffer(copying: checked)
    var checksum = ByteWriter()
    checksum.write(CRC32C.checksum(buffer.bytes))
    let bytes = Array(magic.utf8) + checksum.bytes + checked
    return bytes + [UInt8](repeating: 0, count: (4096 - bytes.count % 4096) % 4096)
}

private func entry(kind: UInt8) -> [UInt8] {
    let batches = [UInt8](repeating: 7, count: kind == 3 ? 0 : 70)
    var writer = ByteWriter()
    writer.write(kind)
    writer.write(Int32(2))
    writer.write([UInt8](repeating: 9, count: 16))
    writer.write(Int64(100))
    writer.write(UInt32(4000))
    writer.write(Int64(120))
    writer.write(UInt32(batches.count))
    writer.write(UInt8(6))
    return writer.bytes + Array("events".utf8) + batches
}
