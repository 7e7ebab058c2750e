internal import ProtobufWire

/// The metrics that a client pushes (KIP-714): OpenTelemetry's `MetricsData`.
public enum PushedMetrics {
    /// Checks the metrics, and adds attributes to each of their resources.
    ///
    /// Every field is checked: the metrics of many clients go to a collector in one request, which a single
    /// malformed field would have refused.
    /// - Parameters:
    ///   - attributes: replace those of the client with the same keys.
    ///   - maximumByteCount: of the result, which grows with each resource.
    /// - Returns: an `ExportMetricsServiceRequest`.
    public static func labelled(
        _ metrics: [UInt8], _ attributes: [(key: String, value: String)], maximumByteCount: Int
    ) throws(ProtobufError) -> [UInt8] {
        try check(metrics[...], .data, depth: 0)
        var added = ProtobufWriter()
        for (key, value) in attributes { added.write(1, attribute: key, value) }
        var request = ProtobufWriter()
        var all = OTLPReader(metrics[...])
        while let entry = try all.next() {
            guard entry.number == 1 else { continue }
            var (resource, others) = (added, ProtobufWriter())
            var fields = OTLPReader(entry.value)
            while let field = try fields.next() {
                if (2...3).contains(field.number) { others.write(field.number, bytes: Array(field.value)) }
                guard field.number == 1 else { continue }
                var own = OTLPReader(field.value)
                while let attribute = try own.next() {
                    guard attribute.number == 1 else { continue }
                    let key = try OTLPReader.value(of: 1, in: attribute.value)
                    if attributes.contains(where: { $0.key.utf8.elementsEqual(key) }) { continue }
                    resource.write(1, bytes: Array(attribute.value))
                }
            }
            request.write(1) {
                $0.write(1, bytes: resource.bytes)
                $0.append(others.bytes)
            }
            if request.bytes.count > maximumByteCount { throw .tooLarge(maximumByteCount: maximumByteCount) }
        }
        return request.bytes
    }

    /// The types of fields: scalars, then the messages of metrics.proto.
    private enum Kind {
        case unknown, varint, fixed, text, bytes, varints, fixeds, spanID, traceID
        case data, resourceMetrics, resource, scopeMetrics, scope, metric, pair, value, values, pairs
        case numbers, number, histograms, histogram, exponentials, exponential, summaries, summary
        case exemplar, buckets, quantile
    }

    /// The fields of each message, from number 1 on.
    private static let schema: [Kind: [Kind]] = [
        .data: [.resourceMetrics],
        .resourceMetrics: [.resource, .scopeMetrics, .text],
        .resource: [.pair, .varint],
        .scopeMetrics: [.scope, .metric, .text],
        .scope: [.text, .text, .pair, .varint],
        .metric: [
            .text, .text, .text, .unknown, .numbers, .unknown, .numbers, .unknown, .histograms, .exponentials,
            .summaries, .pair,
        ],
        .pair: [.text, .value, .varint],
        .value: [.text, .varint, .varint, .fixed, .values, .pairs, .bytes, .varint],
        .values: [.value],
        .pairs: [.pair],
        .numbers: [.number, .varint, .varint],
        .number: [.unknown, .fixed, .fixed, .fixed, .exemplar, .fixed, .pair, .varint],
        .histograms: [.histogram, .varint],
        .histogram: [
            .unknown, .fixed, .fixed, .fixed, .fixed, .fixeds, .fixeds, .exemplar, .pair, .varint, .fixed,
            .fixed,
        ],
        .exponentials: [.exponential, .varint],
        .exponential: [
            .pair, .fixed, .fixed, .fixed, .fixed, .varint, .fixed, .buckets, .buckets, .varint, .exemplar,
            .fixed, .fixed, .fixed,
        ],
        .summaries: [.summary],
        .summary: [.unknown, .fixed, .fixed, .fixed, .fixed, .quantile, .pair, .varint],
        .exemplar: [.unknown, .fixed, .fixed, .spanID, .traceID, .fixed, .pair],
        .buckets: [.varint, .varints],
        .quantile: [.fixed, .fixed],
    ]

    /// Values of attributes may contain each other. Without that, messages are 8 deep.
    private static let maximumDepth = 24

    private static func check(_ message: ArraySlice<UInt8>, _ kind: Kind, depth: Int) throws(ProtobufError) {
        if depth > maximumDepth { throw .tooDeep(position: message.startIndex) }
        let kinds = schema[kind] ?? []
        var reader = OTLPReader(message)
        while let field = try reader.next() {
            let kind = field.number <= kinds.count ? kinds[field.number - 1] : .unknown
            let value = field.value
            var isValid = true
            switch (kind, field.type) {
            case (.unknown, _), (.bytes, .delimited), (.varints, .varint), (.fixeds, .fixed64): break
            case (.varint, let type): isValid = type == .varint
            case (.fixed, let type): isValid = type == .fixed64
            case (.text, .delimited): isValid = String(validating: value, as: UTF8.self) != nil
            case (.fixeds, .delimited): isValid = value.count.isMultiple(of: 8)
            case (.spanID, .delimited): isValid = value.isEmpty || value.count == 8
            case (.traceID, .delimited): isValid = value.isEmpty || value.count == 16
            case (.varints, .delimited):
                var packed = ProtobufCursor<ProtobufError>(0..<value.count)
                while !packed.isAtEnd { _ = try packed.varint(in: value.span) }
            case (_, .delimited): try check(value, kind, depth: depth + 1)
            default: isValid = false
            }
            if !isValid { throw .malformed }
        }
    }
}
