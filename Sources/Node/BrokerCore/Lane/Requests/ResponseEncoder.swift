internal import Base
package import KafkaProtocol
internal import Transport

/// Encodes the responses of one lane in a buffer that it keeps.
package final class ResponseEncoder {
    private var writer = MessageWriter(capacity: 4096)
    private let logger: Logger
    /// Memory for the next acknowledgement; always empty.
    var appends: [ProduceAcknowledgement.Append] = []
    /// Memory for the next response that is sent in pieces; always empty.
    var payload = OutboundPayload()

    /// A buffer that one large response has extended is not kept.
    private static let keptByteCount = 1 << 20

    init(_ logger: Logger) { self.logger = logger }

    /// Ends the connection of a request whose response cannot be encoded.
    func fail(_ context: RequestContext, _ error: ProtocolError) {
        logger.log(
            .error, "response not encoded",
            [LogField("request", context.header.name), LogField("reason", error)])
        context.connection.close(because: "its response could not be encoded")
    }

    /// Encodes a response and hands it to `send`, together with the places where record batches belong.
    package func encode<Body: ResponseMessage>(
        _ body: Body, for context: RequestContext, _ send: (RawSpan, [Splice]) -> Void
    ) {
        // Taken out, because `send` may cause further responses.
        var own = MessageWriter()
        swap(&own, &writer)
        do throws(ProtocolError) {
            try own.writeResponse(
                body, version: context.version, correlationID: context.header.correlationID)
            let bytes = own.span
            send(bytes.extracting(MessageWriter.lengthPrefixByteCount..<bytes.byteCount), own.splices)
        } catch {
            fail(context, error)
        }
        if own.totalByteCount <= Self.keptByteCount {
            own.removeAll()
            swap(&own, &writer)
        }
    }
}
