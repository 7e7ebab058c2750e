import KafkaProtocol
import RecordFormat

/// Requests of clients that reach a broker late, when the client has given up the connection or has got its
/// answer.
enum LateRequest {
    /// May arrive a second time: sequence numbers, producer epochs and generations tell what was done before.
    /// A late commit of offsets is left out. It overwrites newer ones, in Kafka too, so clients wait for the
    /// answer before they commit again.
    private static let repeated: [APIKey] = [
        .produce, .initProducerID, .addPartitionsToTxn, .endTxn, .joinGroup, .syncGroup, .heartbeat,
    ]

    /// Whether the bytes are a request that may arrive twice.
    static func mayRepeat(_ bytes: [UInt8], on connection: SimulatedConnection) -> Bool {
        guard let frame = frame(bytes, connection) else { return false }
        return repeated.contains(frame.key) && !endsNextTransaction(frame)
    }

    /// Whether the bytes do harm when they arrive after their client has turned to another connection.
    static func isHarmful(_ bytes: [UInt8], on connection: SimulatedConnection) -> Bool {
        frame(bytes, connection).map(endsNextTransaction) ?? false
    }

    /// With version 1 of transactions a producer keeps its epoch, and a late EndTxn ends the transaction that
    /// it has begun since. That is so in Kafka, and the reason for version 2 (KIP-890).
    private static func endsNextTransaction(_ frame: (key: APIKey, version: Int16)) -> Bool {
        frame.key == .endTxn && frame.version < 5
    }

    private static func frame(
        _ bytes: [UInt8], _ connection: SimulatedConnection
    ) -> (key: APIKey, version: Int16)? {
        let prefix = MessageWriter.lengthPrefixByteCount
        guard connection.hosts[0] > 100, bytes.count > prefix,
            bytes.prefix(prefix).reduce(0, { $0 << 8 | Int($1) }) == bytes.count - prefix
        else { return nil }
        let rest = Array(bytes[prefix...])
        guard let frame = try? RequestFrame(parsing: rest.span.bytes), let key = frame.apiKey else {
            return nil
        }
        return (key, frame.header.apiVersion)
    }
}
