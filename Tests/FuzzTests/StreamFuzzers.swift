import RecordFormat

@testable import Replication

/// Both directions of a replication stream. What is accepted must survive another round.
let streamFuzzers = [
    Fuzzer(name: "stream-commands", seeds: { [commandSeed()] }, run: fuzzCommands),
    Fuzzer(name: "stream-entries", seeds: { [entrySeed()] }, run: fuzzEntries),
]

private func commandSeed() -> [UInt8] {
    let offsets = StreamOffsets(logEnd: Offset(9), syncedEnd: Offset(8), logStart: Offset(1))
    let join = StreamJoin(
        partition: TopicPartition(topic: "events", partition: 1), topicID: .clusterMetadata,
        leaderEpoch: LeaderEpoch(2), lastFetchedEpoch: .none, requestNumber: 3, offsets: offsets)
    let commands: [StreamCommand] = [
        .join(slot: 0, join), .progress(slot: 0, offsets), .confirm(byteCount: 70), .ping, .leave(slot: 0),
        .relay(true), .relay(false),
    ]
    var writer = ByteWriter()
    for command in commands { command.write(to: &writer) }
    return writer.bytes
}

private func fuzzCommands(_ input: [UInt8]) throws {
    var reader = ByteReader(input.span.bytes)
    var writer = ByteWriter()
    while !reader.isAtEnd { try StreamCommand(from: &reader).write(to: &writer) }
    if writer.bytes != input { throw FuzzFailure("commands change when they are written again") }
}

private func entrySeed() -> [UInt8] {
    let header = RecordsHeader(start: Offset(5), highWatermark: Offset(4), logStart: .zero)
    let reference = RecordReference(
        object: .init(milliseconds: 9, nonce: 8), span: 10..<500, batches: 70..<300, checksum: 6)
    let entries: [StreamEntry] = [
        .pong, .highWatermark(slot: 1, Offset(4)), .ended(slot: 2, otherLane: 1),
        .reference(slot: 3, header, reference), .records(slot: 0, header, byteCount: 3),
    ]
    var writer = ByteWriter()
    for entry in entries { entry.write(to: &writer) }
    return writer.bytes + [1, 2, 3]
}

private func fuzzEntries(_ input: [UInt8]) throws {
    var reader = ByteReader(input.span.bytes)
    while !reader.isAtEnd {
        let entry = try StreamEntry(from: &reader)
        var writer = ByteWriter()
        entry.write(to: &writer)
        if case .records(_, _, let byteCount) = entry { writer.write(Array(input.prefix(byteCount))) }
        let bytes = writer.bytes
        var again = ByteReader(bytes.span.bytes)
        guard (try? StreamEntry(from: &again)) == entry else {
            throw FuzzFailure("an entry changes when it is written again")
        }
    }
}
