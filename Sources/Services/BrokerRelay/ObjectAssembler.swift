internal import Base
internal import LogStorage
internal import ObjectStore
internal import Replication

/// Collects the pieces of all lanes for a broker's next object. An object is sealed when it is full, or an
/// interval after the previous one. It holds places in logs, and no copies of their bytes.
struct ObjectAssembler {
    typealias Outcome = Result<[[RecordReference]], ObjectStoreError>

    struct Object: Sendable {
        let number: Int
        var pieces: [ObjectPiece] = []
        /// One for each lane with pieces.
        var listeners: [@Sendable (Outcome) -> Void] = []
        fileprivate var byteCount = 0
    }

    var open = Object(number: 0)
    private var lastSealTime: UInt64?

    /// After a pause, the first batch waits so long for the others of its burst.
    private static let lingerMilliseconds: Int64 = 10

    /// When an object that gets a piece now has to be sealed.
    func sealTime(_ limits: RelayLimits, now: UInt64) -> UInt64 {
        let soon = now.adding(milliseconds: min(Self.lingerMilliseconds, limits.interval))
        return max(soon, lastSealTime?.adding(milliseconds: limits.interval) ?? 0)
    }

    /// - Returns: the object, if it is full now.
    mutating func append(_ batches: LogSlice, to piece: Int, _ limits: RelayLimits, now: UInt64) -> Object? {
        open.pieces[piece].append(batches)
        open.byteCount += batches.byteCount
        return open.byteCount >= limits.objectByteCount ? seal(open.number, now: now) : nil
    }

    /// Nil if that object is already sealed.
    mutating func seal(_ number: Int, now: UInt64) -> Object? {
        guard number == open.number else { return nil }
        invariant(
            !open.listeners.isEmpty && open.listeners.count <= open.pieces.count,
            "object \(number) has \(open.pieces.count) pieces of \(open.listeners.count) lanes")
        invariant(
            open.byteCount == open.pieces.reduce(0) { $0 + $1.byteCount },
            "the pieces of object \(number) do not add up to its \(open.byteCount) bytes")
        lastSealTime = now
        return exchange(&open, with: Object(number: number + 1))
    }
}
