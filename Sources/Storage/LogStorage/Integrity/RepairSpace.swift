internal import Base
internal import SystemIO

/// Keeps the new segment of a repair out of the disk's reserve, so that a repair causes no refused append.
struct RepairSpace {
    /// The disk has no room for the new segment.
    struct Shortage: Error, CustomStringConvertible {
        let path: String
        let byteCount: Int64

        var description: String {
            "the repair needs at least \(byteCount) more bytes of free space in \(path)"
        }
    }

    private let directory: LogDirectory
    /// The free space that has to remain.
    private let keptByteCount: Int64
    /// The size up to which the new segment may grow before the next measurement.
    private var admittedByteCount: Int64 = 0

    /// Producers and other repairs write too, so the space is measured again after this many bytes.
    private static let stepByteCount: Int64 = 1 << 20

    init(_ directory: LogDirectory, _ configuration: LogConfiguration) {
        self.directory = directory
        let reserve = directory.reserveByteCount
        // The reserve exists for the logs that use it. Other repairs also leave some room for producers.
        keptByteCount = configuration.usesReserve ? reserve / 2 : reserve.addingSaturated(reserve / 4)
    }

    /// Throws unless the new segment may grow to `byteCount`.
    /// - Parameters:
    ///   - expected: its probable final size, so that a hopeless attempt writes nothing.
    ///   - written: its bytes that the disk has already.
    mutating func admit(_ byteCount: Int64, expected: Int64, written: Int64) throws {
        guard byteCount > admittedByteCount else { return }
        let free = try directory.fileSystem.space(at: directory.path).available
        let limit = free.subtractingSaturated(keptByteCount).addingSaturated(written)
        let lacking = max(byteCount, expected).subtractingSaturated(limit)
        if lacking > 0 { throw Shortage(path: directory.path, byteCount: lacking) }
        admittedByteCount = min(limit, byteCount + Self.stepByteCount)
    }
}
