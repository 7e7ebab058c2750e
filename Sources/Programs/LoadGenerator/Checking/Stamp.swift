import SystemIO

/// The beginning of a value that a consumer of the run will read. All numbers are big-endian.
///
/// | bytes | content |
/// | --- | --- |
/// | 0 to 1 | 16 bits of the run's ID |
/// | 2 to 7 | when the record was due, in nanoseconds of the run's clock, modulo 2^48 |
/// | 8 to 11 | 32 further bits of the run's ID |
/// | 12 to 15 | the producer |
/// | 16 to 23 | the number of the producer's earlier records in this partition |
///
/// Values of fewer than 24 bytes have only the first eight.
struct Stamp {
    enum Size: Int, Sendable {
        case none = 0
        case short = 8
        case full = 24

        init(fitting byteCount: Int) {
            self = byteCount >= Self.full.rawValue ? .full : byteCount >= Self.short.rawValue ? .short : .none
        }
    }

    private static let timeMask: UInt64 = 1 << 48 - 1

    var due: UInt64
    var producer: UInt32 = 0
    var sequence: UInt64 = 0

    /// The time since the record was due; 0 if the error of two clocks puts that in the future.
    func age(at now: UInt64) -> UInt64 {
        let age = (now &- due) & Self.timeMask
        return age > Self.timeMask / 2 ? 0 : age
    }

    func write(to value: IOBuffer, _ size: Size, runID: UInt64) {
        if size == .none { return }
        var bytes = value.mutableBytes(0..<size.rawValue)
        let first = runID & ~Self.timeMask | due & Self.timeMask
        bytes.storeBytes(of: first.bigEndian, toByteOffset: 0, as: UInt64.self)
        if size == .short { return }
        bytes.storeBytes(of: (runID << 32 | UInt64(producer)).bigEndian, toByteOffset: 8, as: UInt64.self)
        bytes.storeBytes(of: sequence.bigEndian, toByteOffset: 16, as: UInt64.self)
    }
}

extension Stamp {
    /// Nil for a value that this run has not written.
    init?(_ value: RawSpan, _ size: Size, runID: UInt64) {
        guard size != .none, value.byteCount >= size.rawValue else { return nil }
        let first = UInt64(bigEndian: value.unsafeLoadUnaligned(fromByteOffset: 0, as: UInt64.self))
        guard (first ^ runID) & ~Self.timeMask == 0 else { return nil }
        due = first & Self.timeMask
        if size == .short { return }
        let second = UInt64(bigEndian: value.unsafeLoadUnaligned(fromByteOffset: 8, as: UInt64.self))
        guard second >> 32 == runID & 0xFFFF_FFFF else { return nil }
        producer = UInt32(truncatingIfNeeded: second)
        sequence = UInt64(bigEndian: value.unsafeLoadUnaligned(fromByteOffset: 16, as: UInt64.self))
    }
}
