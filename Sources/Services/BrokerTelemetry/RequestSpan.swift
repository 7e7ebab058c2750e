internal import Base
internal import BrokerCore
internal import KafkaProtocol
internal import OpenTelemetry
internal import ProtobufWire
internal import RecordFormat
internal import Security
internal import SystemIO
internal import Transport

/// A sampled request, from its arrival to its response. The lane only notes facts; records are read,
/// decompressed and searched for `traceparent` headers when the span is encoded.
///
/// A request has records of many traces, so its span begins a trace of its own and links to theirs.
final class RequestSpan: TracedRequest, @unchecked Sendable {
    // @unchecked: touched by the connection's lane until `end`, then by the thread of `NodeTelemetry`.

    /// The default of OpenTelemetry's SDKs.
    private static let linkLimit = 128
    /// Records that are searched for links, as they are stored: two batches of the default maximum size.
    private static let recordByteLimit = 2 << 20
    static let decompressedByteLimit = 8 << 20
    /// Partitions that are searched. Those of a fetch keep their files open.
    private static let partitionLimit = 128
    /// Of names that clients choose.
    private static let textByteLimit = 256
    private static let serverKind = 2
    private static let errorStatus = 2
    private static let sampledFlag: UInt32 = 1
    /// The linked span is known to be in another process.
    private static let remoteFlags: UInt32 = 0x300

    private var fields = ProtobufWriter()
    private var topic: String?
    private var hasSeveralTopics = false
    private var error = ErrorCode.none
    private var produced: [[UInt8]] = []
    private var fetched: [FileRegion] = []
    private(set) var recordByteCount = 0

    func noteTopic(_ name: String) {
        if let topic, topic != name { hasSeveralTopics = true }
        topic = name
    }

    /// Keeps the first error.
    func noteErrors(_ codes: [ErrorCode]) {
        for code in codes where error == .none { error = code }
    }

    /// Copies the batches, because the append changes them and the frame's memory is used again.
    func noteProduced(_ request: FlatProduceRequest, _ frame: BufferSlice) {
        for topic in request.topics { noteTopic(topic.name) }
        for batch in request.batches where produced.count < Self.partitionLimit {
            guard let range = batch.records, recordByteCount + range.count <= Self.recordByteLimit
            else { continue }
            produced.append([UInt8](copying: frame.bytes.extracting(range)))
            recordByteCount += range.count
        }
    }

    func noteFetched(_ regions: [FileRegion]) {
        for region in regions.prefix(Self.partitionLimit) {
            let count = min(region.byteCount, Self.recordByteLimit - recordByteCount)
            if count > 0 {
                fetched.append(FileRegion(region.file, position: region.position, byteCount: count))
            }
            recordByteCount += count
        }
    }

    /// The request has its response. Field numbers are those of `Span` in trace.proto.
    func end(_ context: RequestContext) {
        let clock = context.core.lane.timeSource
        let end = UInt64.nanoseconds(milliseconds: clock.wallClockMilliseconds())
        fields.write(5, text: context.header.apiKey?.name ?? "")
        fields.write(7, fixed64: end &- (clock.monotonicNanoseconds() &- context.arrival))
        fields.write(8, fixed64: end)
        write("messaging.client.id", context.caller.clientID)
        write("client.address", "\(context.caller.host)")
        write("dmq.principal", "\(context.caller.principal)")
        fields.write(9, attribute: "dmq.request.version", Int(context.version))
        fields.write(9, attribute: "dmq.request.correlation_id", Int(context.header.correlationID))
        fields.write(9, attribute: "dmq.request.size", context.byteCount)
        if let topic = topic.take(), !hasSeveralTopics { write("messaging.destination.name", topic) }
        context.broker.serviceIfRunning(TelemetryService.self)?.node.export(self)
    }

    private func write(_ key: String, _ text: String) {
        fields.write(9, attribute: key, String(decoding: text.utf8.prefix(Self.textByteLimit), as: UTF8.self))
    }

    /// The span as a field of `ScopeSpans`. Waits for the disk: not for lanes.
    func encoded(_ decompressor: Decompressor) -> [UInt8] {
        fields.write(1, packed: [SystemRandom.seed(), SystemRandom.seed()])
        fields.write(2, packed: [max(SystemRandom.seed(), 1)])
        fields.write(6, integer: Self.serverKind)
        fields.write(16, fixed32: Self.sampledFlag)
        write("messaging.system", "kafka")
        if error != .none {
            write("error.type", error.name)
            fields.write(15) {
                $0.write(2, text: error.message)
                $0.write(3, integer: Self.errorStatus)
            }
        }
        for link in takeLinks(decompressor) {
            fields.write(13) {
                $0.write(1, bytes: link.traceID)
                $0.write(2, bytes: link.spanID)
                $0.write(6, fixed32: UInt32(link.flags) | Self.remoteFlags)
            }
        }
        var scope = ProtobufWriter()
        scope.write(2, bytes: fields.bytes)
        return scope.bytes
    }

    private func takeLinks(_ decompressor: Decompressor) -> [TraceParent] {
        // An idle thread holds its last job, which must not keep a deleted segment on the disk.
        defer { (produced, fetched) = ([], []) }
        var links: [TraceParent] = []
        var budget = Self.decompressedByteLimit
        func search(_ batches: RawSpan) {
            do {
                try TraceParent.collect(
                    from: batches, decompressor, limit: Self.linkLimit, byteBudget: &budget, into: &links)
            } catch {
                // A fetch may end within a batch. Any other failure may have cost a whole decompression.
                if case .truncated = error { return }
                budget = 0
            }
        }
        for batches in produced { search(batches.span.bytes) }
        for region in fetched {
            let buffer = IOBuffer(byteCount: region.byteCount)
            let count = try? region.file.read(into: buffer, 0..<region.byteCount, at: region.position)
            search(buffer.bytes(0..<(count ?? 0)))
        }
        return links
    }
}
