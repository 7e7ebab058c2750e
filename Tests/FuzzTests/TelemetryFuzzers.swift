import OpenTelemetry
import ProtobufWire
internal import RecordFormat

/// The metrics that clients push, and the trace headers of records.
let telemetryFuzzers = [
    Fuzzer(name: "pushed-metrics", seeds: { [5, 7, 9, 10, 11].map(pushedMetrics) }, run: fuzzPushedMetrics),
    Fuzzer(name: "trace-parent", seeds: { [traceParent] }, run: fuzzTraceParent),
    Fuzzer(name: "trace-links", seeds: { CompressionCodec.allCases.map(tracedBatch) }, run: fuzzTraceLinks),
]

private let traceParent = Array("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01".utf8)

/// - Parameter kind: the field of `Metric` with the data.
private func pushedMetrics(kind: Int) -> [UInt8] {
    var point = ProtobufWriter()
    point.write(3, fixed64: 1)
    point.write(kind == 9 ? 9 : kind == 10 ? 1 : 7, attribute: "node", 1)
    if kind == 9 { point.write(6, packed: [1, 2]) }
    if kind == 10 { point.write(8) { $0.write(2, bytes: [1, 0x80, 1]) } }
    var metric = ProtobufWriter()
    metric.write(1, text: "requests")
    metric.write(kind) { $0.write(1, bytes: point.bytes) }
    var data = ProtobufWriter()
    data.write(1) {
        $0.write(1) { for key in ["client_id", "rack"] { $0.write(1, attribute: key, "a") } }
        $0.write(2) { $0.write(2, bytes: metric.bytes) }
    }
    return data.bytes
}

private func fuzzPushedMetrics(_ input: [UInt8]) throws {
    let labels = [(key: "client_id", value: "b")]
    let once = try PushedMetrics.labelled(input, labels, maximumByteCount: 1 << 16)
    if (try? PushedMetrics.labelled(once, labels, maximumByteCount: 1 << 16)) != once {
        throw FuzzFailure("labelled metrics change, or are refused, when they are labelled again")
    }
}

private func fuzzTraceParent(_ input: [UInt8]) throws {
    guard let parent = TraceParent(input) else { return }
    let fields = [parent.traceID, parent.spanID, [parent.flags]].map { bytes in
        bytes.map { String(Int($0) + 256, radix: 16).dropFirst() }.joined()
    }
    if !input.dropFirst(3).starts(with: fields.joined(separator: "-").utf8) {
        throw FuzzFailure("the header does not have \(fields)")
    }
}

private func tracedBatch(_ codec: CompressionCodec) -> [UInt8] {
    var builder = RecordBatchBuilder(codec: codec)
    for number in 0..<3 {
        let header = RecordHeader("traceparent", Array(traceParent.dropLast()) + "\(number)".utf8)
        builder.append(Record(offset: Offset(Int64(number)), timestamp: Timestamp(1), headers: [header]))
    }
    return (try? builder.finish(compressor: Compressor())) ?? []
}

private func fuzzTraceLinks(_ input: [UInt8]) throws {
    var bytes = input
    // With a wrong checksum no record would be read.
    if (try? RecordBatchHeader(parsing: input.span.bytes))?.byteCount == input.count {
        var span = bytes.mutableSpan
        var batch = span.mutableBytes
        RecordBatch.updateChecksum(of: &batch)
    }
    var (found, budget) = ([TraceParent](), 1 << 16)
    try TraceParent.collect(
        from: bytes.span.bytes, Decompressor(maximumByteCount: 1 << 16), limit: 2, byteBudget: &budget,
        into: &found)
    if found.count > 2 { throw FuzzFailure("\(found.count) links are more than the limit") }
}
