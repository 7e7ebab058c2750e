internal import Base

/// The timing of a network volume, for benchmarks whose data are in memory. Requests run side by side, within
/// limits for requests and bytes. `description` is its text in the file `dmq.disk.fault.file`.
///
/// It delays only syncs. Benchmarks use it where they cannot mount a file system over a limited device.
public struct ModelledVolume: Sendable, Equatable, CustomStringConvertible {
    /// The time of a sync below the limits.
    public let syncMicroseconds: UInt32
    private let requestsPerSecond: UInt32
    private let megabytesPerSecond: UInt32

    /// A basic volume of a cloud.
    public static let cloud = ModelledVolume(1000, 3000, 125)

    /// Larger writes count as several requests.
    private static let requestByteCount = 256 << 10
    /// The limits apply to the average over this time.
    private static let burstNanoseconds: UInt64 = 50_000_000

    private init(_ syncMicroseconds: UInt32, _ requestsPerSecond: UInt32, _ megabytesPerSecond: UInt32) {
        self.syncMicroseconds = syncMicroseconds
        self.requestsPerSecond = requestsPerSecond
        self.megabytesPerSecond = megabytesPerSecond
    }

    /// Nil for any text that `description` does not produce.
    public init?(_ text: String) {
        let words = text.split(whereSeparator: \.isWhitespace)
        let numbers = words.compactMap { UInt32($0) }.filter { $0 > 0 }
        guard words.first == "volume", words.count == 4, numbers.count == 3 else { return nil }
        self.init(numbers[0], numbers[1], numbers[2])
    }

    public var description: String { "volume \(syncMicroseconds) \(requestsPerSecond) \(megabytesPerSecond)" }

    /// Until when earlier requests have used up each limit, in nanoseconds.
    struct Debt: Sendable {
        fileprivate var requests: UInt64 = 0
        fileprivate var bytes: UInt64 = 0
    }

    /// When a sync of `byteCount` bytes ends.
    /// - Parameter changesMetadata: the file system needs a further request.
    func end(ofSyncOf byteCount: Int, changesMetadata: Bool, at now: UInt64, _ debt: inout Debt) -> UInt64 {
        let count =
            (byteCount + Self.requestByteCount - 1) / Self.requestByteCount + (changesMetadata ? 1 : 0)
        let earliest = now.subtractingSaturated(Self.burstNanoseconds)
        debt.requests =
            max(debt.requests, earliest) + UInt64.nanoseconds(seconds: count) / UInt64(requestsPerSecond)
        debt.bytes = max(debt.bytes, earliest) + UInt64(byteCount) * 1000 / UInt64(megabytesPerSecond)
        return max(now, debt.requests, debt.bytes) + UInt64(syncMicroseconds) * 1000
    }
}
