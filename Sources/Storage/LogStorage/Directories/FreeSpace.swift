internal import Base
internal import SystemIO

/// The last measurement of a volume, and what appends have taken or are about to take since.
///
/// A lane accepts appends faster than the disk's threads allocate for them. Judged by measurements alone, a
/// burst would be accepted in full, and use up the reserve afterwards.
struct FreeSpace {
    private(set) var measured: VolumeSpace?
    /// The bytes of the allocations that are queued, on all lanes.
    private(set) var claimedByteCount: Int64 = 0
    /// The bytes of all allocations so far, and how many of them `measured` reflects.
    private(set) var allocatedByteCount: Int64 = 0
    private var measuredAllocation: Int64 = 0

    var unmeasuredByteCount: Int64 { allocatedByteCount - measuredAllocation }

    /// The volume after the queued allocations, if nothing else changes it.
    var forecast: VolumeSpace? {
        let taken = unmeasuredByteCount + claimedByteCount
        return measured.map { VolumeSpace(available: max($0.available - taken, 0), total: $0.total) }
    }

    /// - Parameter allocatedByteCount: its value before the measurement began.
    mutating func noteMeasured(_ space: VolumeSpace, after allocatedByteCount: Int64) {
        (measured, measuredAllocation) = (space, allocatedByteCount)
    }

    mutating func noteAllocation(_ byteCount: Int64) { allocatedByteCount += byteCount }

    mutating func changeClaims(by byteCount: Int64) {
        claimedByteCount += byteCount
        invariant(claimedByteCount >= 0, "a claim on free space is released twice")
    }
}

/// Counts a queued allocation as used space, for as long as the value lives.
struct SpaceClaim: ~Copyable {
    private let byteCount: Int64
    private let directory: LogDirectory

    init(_ byteCount: Int64, in directory: LogDirectory) {
        (self.byteCount, self.directory) = (byteCount, directory)
        directory.changeClaims(by: byteCount)
    }

    deinit { directory.changeClaims(by: -byteCount) }
}
