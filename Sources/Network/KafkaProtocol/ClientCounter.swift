/// What a broker counts for each client. A raw value is an index of the counters in DescribeClients, so new
/// cases belong at the end.
public enum ClientCounter: Int, CaseIterable, Sendable {
    case openedConnections, closedConnections
    /// Whole requests and responses, with their length prefixes.
    case receivedBytes, sentBytes
    /// Error codes in responses, of which one response can have many.
    case errors
    /// Each request is counted in one of these five.
    case otherRequests, metadataRequests, commitRequests, fetchRequests, produceRequests
    /// Bytes of the record batches in responses.
    case fetchedBytes
    /// The bytes and records of produced batches, including batches that were refused or repeated.
    case producedBytes, producedRecords
    /// Produce requests by `acks`.
    case acksAll, acksLeader, acksNone
    /// Record batches by codec.
    case plainBatches, gzipBatches, snappyBatches, lz4Batches, zstdBatches
}
