internal import KafkaProtocol
internal import RecordFormat
internal import Settings

/// A client that pushes metrics (KIP-714), with the rules of Kafka's `ClientMetricsManager`.
///
/// Kafka forgets an instance when its connection closes. Here the connection holds it, so instances need
/// neither a lock nor a limit.
final class ClientInstance {
    /// What the client is asked to push.
    struct Options {
        var metrics: [String] = []
        var milliseconds = ClientMetricsSettings.interval.defaultValue
    }

    let id: UniqueID
    let options: Options
    /// Of the lane's subscriptions, from which the options were derived.
    let subscriptionVersion: Int
    /// Changes with the options, and is the same on all brokers: a client may push to any of them.
    let subscriptionID: Int32
    /// The last request that was not throttled, on the lane's clock.
    private var last: (time: UInt64, isPush: Bool)?
    /// The last push got an error after which clients ask for their subscription at once.
    private var mustAskAgain = false
    private var hasTerminated = false

    init(_ id: UniqueID, _ options: Options, subscriptionVersion: Int) {
        self.id = id
        self.options = options
        self.subscriptionVersion = subscriptionVersion
        let text = Array("[\(options.metrics.joined(separator: ", "))]\(options.milliseconds)".utf8)
        let mixed = id.high ^ id.low
        let hash = UInt32(truncatingIfNeeded: mixed >> 32) ^ UInt32(truncatingIfNeeded: mixed)
        subscriptionID = Int32(bitPattern: CRC32C.checksum(text.span.bytes) ^ hash)
    }

    /// - Returns: false if the client asks for its subscription again too early.
    func admitsQuestion(now: UInt64) -> Bool {
        guard mustAskAgain || isDue(now) else { return false }
        (last, mustAskAgain) = ((now, false), false)
        return true
    }

    /// - Returns: the error for a push, whatever its metrics are.
    func admit(_ push: PushTelemetryRequest, now: UInt64) -> ErrorCode {
        if hasTerminated { return .invalidRequest }
        hasTerminated = push.terminating
        // Clients send their first push after a random part of the interval, and their last at any time.
        guard last?.isPush == false || isDue(now) || push.terminating else { return .throttlingQuotaExceeded }
        (last, mustAskAgain) = ((now, true), true)
        if push.subscriptionID != subscriptionID { return .unknownSubscriptionID }
        if push.codec == nil { return .unsupportedCompressionType }
        mustAskAgain = false
        return .none
    }

    private func isDue(_ now: UInt64) -> Bool {
        last.map { now >= $0.time.adding(milliseconds: options.milliseconds) } ?? true
    }
}

extension PushTelemetryRequest {
    var codec: CompressionCodec? { CompressionCodec(rawValue: UInt8(bitPattern: compressionType)) }
}
