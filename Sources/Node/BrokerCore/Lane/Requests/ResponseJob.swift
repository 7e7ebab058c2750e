internal import Base
internal import KafkaProtocol
internal import Transport

/// Builds, encodes and frees a large response on a worker.
final class ResponseJob: TicketHolder, Sendable {
    struct Outcome: Sendable {
        var writer = MessageWriter()
        var failure: ProtocolError?
        var errorCodes: [ErrorCode] = []
        var nanoseconds: UInt64 = 0
    }

    /// About the size of an entry. A connection is charged for its responses before they exist, so that it
    /// cannot order more of them than it may buffer.
    static let itemByteCount = 64

    private let header: RequestHeader
    private let pauseMilliseconds: Int64
    private let timeSource: any TimeSource
    private let isWanted = Locked(true)

    init(_ header: RequestHeader, pauseMilliseconds: Int64, _ timeSource: any TimeSource) {
        self.header = header
        self.pauseMilliseconds = pauseMilliseconds
        self.timeSource = timeSource
    }

    func connectionEnded() { isWanted.withLock { $0 = false } }

    /// - Returns: nil if the connection has closed while the job waited.
    func run(_ build: () -> some ThrottledResponse & CodedResponse) -> Outcome? {
        guard isWanted.withLock({ $0 }) else { return nil }
        let began = timeSource.monotonicNanoseconds()
        var body = build()
        body.throttleTimeMilliseconds = Int32(clamping: pauseMilliseconds)
        // The lane counts the errors, and must not have to pass the code of every partition for that.
        var outcome = Outcome(errorCodes: body.errorCodes.filter { $0 != .none })
        do throws(ProtocolError) {
            try outcome.writer.writeResponse(
                body, version: header.apiVersion, correlationID: header.correlationID)
        } catch {
            outcome.failure = error
        }
        outcome.nanoseconds = timeSource.monotonicNanoseconds() &- began
        return outcome
    }
}
