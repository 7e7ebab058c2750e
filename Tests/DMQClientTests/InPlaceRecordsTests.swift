import RecordFormat
import SystemIO
import Testing

@testable import DMQClient

@Suite struct InPlaceRecordsTests {
    @Test("records that are written in place have the bytes of a built batch, also after the memory grows")
    func sameBytes() throws {
        let identity = ProducerIdentity(id: ProducerID(7), epoch: ProducerEpoch(2))
        var records = InPlaceRecords(BufferPool(limitByteCount: 1 << 24, keptByteCount: 0), capacity: 0)
        var builder = RecordBatchBuilder(
            isTransactional: true, producerID: identity.id, producerEpoch: identity.epoch,
            baseSequence: SequenceNumber(5))
        for size in Array(0..<130) + [70_000] {
            let field = [UInt8](repeating: UInt8(size % 251), count: size)
            let time = Timestamp(Int64((size + 50) * 7919 % 1000) << 30)
            let headers = [RecordHeader("a", field), RecordHeader("", nil)]
            records.append(timestamp: time, key: nil, value: field.span.bytes, headers: [])
            builder.append(timestamp: time, key: nil, value: field.span.bytes, headers: [])
            records.append(timestamp: time, key: field.span.bytes, value: nil, headers: headers)
            builder.append(timestamp: time, key: field.span.bytes, value: nil, headers: headers)
        }
        var scratch = ByteWriter()
        let batch = records.finish(identity, SequenceNumber(5), isTransactional: true, scratch: &scratch)
        let (found, expected) = ([UInt8](copying: batch.bytes), try builder.finish(compressor: Compressor()))
        #expect(found == expected)
    }
}
