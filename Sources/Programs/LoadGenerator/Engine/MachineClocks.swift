import Base
internal import TextFormats

/// Keeps the `RunClock` of this machine close to those of the others, and knows how close it is.
final class MachineClocks {
    /// So long before a phase its start is set: for threads to begin, and for other machines to hear of it.
    private static let leadNanoseconds: (alone: UInt64, together: UInt64) = (3_000_000, 300_000_000)

    /// By how much a latency between two machines may be wrong. Nil for a single machine.
    private(set) var errorNanoseconds: UInt64?
    private let conductor: Conductor

    init(_ conductor: Conductor) { self.conductor = conductor }

    /// Sets the run's clock for the next phase, and adds to the error what it has drifted in the last one.
    func align(_ run: RunState) async {
        guard let bounds = await conductor.withMeeting({ try await $0.boundClock() }) else { return }
        let middle = bounds.lowerBound / 2 + bounds.upperBound / 2
        let used = errorNanoseconds == nil ? middle : Int64(bitPattern: run.clock.withLock { $0.offset })
        let error = max(
            bounds.upperBound.subtractingSaturated(used), used.subtractingSaturated(bounds.lowerBound))
        run.clock.withLock { $0.offset = UInt64(bitPattern: middle) }
        let all = await conductor.withMeeting { try await $0.gather { $0.field("error", error) } } ?? []
        let worstTwo = all.compactMap { $0["error"]?.count }.sorted().suffix(2).reduce(0, +)
        errorNanoseconds = max(errorNanoseconds ?? 0, UInt64(worstTwo))
    }

    /// When all machines begin the next phase, on this machine's monotonic clock.
    func agreeOnStart(_ run: RunState) async -> UInt64 {
        let clock = run.clock.withLock { $0 }
        let proposal = clock.shared(conductor.now + Self.leadNanoseconds.together)
        let all = await conductor.withMeeting { try await $0.gather { $0.field("start", proposal) } }
        let latest = all?.compactMap { $0["start"]?.integer }.max()
        return latest.map { clock.local(UInt64(clamping: $0)) } ?? conductor.now + Self.leadNanoseconds.alone
    }
}
