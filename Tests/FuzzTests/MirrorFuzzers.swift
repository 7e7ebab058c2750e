import ClusterMetadata
import KafkaProtocol
import Mirror
import RecordFormat
import SimulationKit
import SystemIO

/// The records that the source of a mirror sends, and the stored end of a copy.
let mirrorFuzzers = [
    Fuzzer(name: "mirrored-batches", seeds: { [sourceBatch()] }, run: fuzzSourceRecords),
    Fuzzer(name: "mirror-end", seeds: { [Array("12 -1 500 2".utf8)] }, run: fuzzMirrorEnd),
]

private func sourceBatch() -> [UInt8] {
    let batch = TestBatches.batch([(key: [1], value: [2]), (key: [3], value: [4])], timestamp: 1)
    return [UInt8](copying: batch.bytes)
}

private func fuzzSourceRecords(_ input: [UInt8]) throws {
    var copy = PartitionCopy(end: .zero, last: nil)
    if let damage = copy.firstDamage(in: input.span.bytes), damage.position >= input.count {
        throw FuzzFailure("damage is found beyond the input")
    }
    for _ in 0..<2 {
        guard
            case .append(let range, let last, _) = copy.takeResponse(
                .none, highWatermark: Offset(9), records: input.span.bytes)
        else { return }
        if range.upperBound > input.count || last.nextOffset <= copy.end {
            throw FuzzFailure("a copy goes back, or beyond its input")
        }
        copy.noteAppended(last: last)
        copy.doubt()
    }
}

private func fuzzMirrorEnd(_ input: [UInt8]) throws {
    func stored(_ text: String) throws -> MirrorEnd? {
        var image = MetadataImage()
        try image.apply(MirrorsImage.record(.topic(.clusterMetadata), MirroredTopic.endKey(0), text))
        return image.mirrors.topics[.clusterMetadata]?.end(of: 0)
    }
    guard let end = try stored(String(decoding: input, as: UTF8.self)) else { return }
    if try stored(end.text) != end { throw FuzzFailure("an end changes when it is stored again") }
}
