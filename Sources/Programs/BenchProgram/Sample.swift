import Base
import CAllocationCounter
import CBaseline

/// What one run of a piece of work took, ours or the baseline's.
struct Sample {
    var byteCount: UInt64 = 0
    var recordCount: UInt64 = 0
    /// Appends, requests, batches: whatever the benchmark counts.
    var operationCount: UInt64 = 0
    var syncCount: UInt64 = 0
    /// Heap allocations of the measuring thread.
    var allocationCount: UInt64 = 0
    var wallNanoseconds: UInt64 = 0
    var userNanoseconds: UInt64 = 0
    var systemNanoseconds: UInt64 = 0
    var operationLatency = LatencyHistogram()
    var syncLatency = LatencyHistogram()
    /// From the time when a record was due until a consumer had it.
    var deliveryLatency = LatencyHistogram()
    /// Of what was worked on, so that no work can be left out as useless.
    var hash: UInt64 = 0
    /// The values of the metrics that are not computed from the fields above, by name.
    var notedValues: [String: Double] = [:]

    subscript(metric: Metric) -> Double? {
        get { metric.value(self) }
        set { notedValues[metric.name] = newValue }
    }

    var seconds: Double { Double(wallNanoseconds) / 1e9 }
    var cpuNanoseconds: Double { Double(userNanoseconds + systemNanoseconds) }

    func perOperation(_ total: Double) -> Double { total / Double(max(1, operationCount)) }

    /// Nil for nothing, so that the report leaves it out.
    func perSecond(_ count: UInt64) -> Double? {
        count == 0 || wallNanoseconds == 0 ? nil : Double(count) / seconds
    }
}

/// How long `body` takes.
func milliseconds(of body: () throws -> Void) rethrows -> Double {
    let start = dmq_nanoseconds()
    try body()
    return Double(dmq_nanoseconds() - start) / 1e6
}

/// Reads a counter, which is nil if the kernel does not provide it.
/// - Returns: a function that tells how much it has grown since.
func growth(of counter: @escaping () -> Int?) -> () -> Double? {
    let before = counter()
    return { before.flatMap { before in counter().map { Double(max(0, $0 - before)) } } }
}

/// Whose processor time is measured.
enum ProcessorTimeScope {
    /// The process's, kernel workers for its rings included.
    case process
    /// The CPU time of other processes together, with all their threads.
    case children([ChildProcess])

    var now: dmq_processor_time {
        switch self {
        case .process: return dmq_process_time()
        case .children(let children):
            var sum = dmq_processor_time()
            // What a thread has used is known when it sleeps, or at the kernel's next tick.
            dmq_nap(2_000_000)
            for time in children.map(\.processorTime) {
                sum.total += time.total
                sum.user += time.user
                sum.system += time.system
            }
            return sum
        }
    }
}

extension Sample {
    /// Runs `body` and notes what it took beside what it notes itself.
    static func measured(
        _ scope: ProcessorTimeScope, _ body: (inout Sample) throws -> Void
    ) rethrows -> Sample {
        var sample = Sample()
        let before = scope.now
        let allocations = dmq_allocation_count()
        let start = dmq_nanoseconds()
        try body(&sample)
        sample.wallNanoseconds = dmq_nanoseconds() - start
        sample.allocationCount = dmq_allocation_count() - allocations
        sample.setProcessorTime(from: before, to: scope.now)
        return sample
    }

    /// The parts as the kernel sampled them, scaled so that their sum is exact.
    private mutating func setProcessorTime(from before: dmq_processor_time, to after: dmq_processor_time) {
        guard after.total > before.total else { return }
        let total = after.total - before.total
        let user = after.user - before.user
        let sampled = user + after.system - before.system
        let share = sampled == 0 ? 0 : Double(user) / Double(sampled)
        userNanoseconds = min(UInt64((Double(total) * share).rounded()), total)
        systemNanoseconds = total - userNanoseconds
    }
}
