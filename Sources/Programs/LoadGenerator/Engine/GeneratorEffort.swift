import Base
import SystemIO
internal import TextFormats

/// Tells whether the generator itself, and not the cluster, has limited a phase.
struct GeneratorEffort {
    /// From this share of the time on, a thread or the machine counts as busy.
    private static let busyShare = 0.9
    /// The kernel counts CPU time in steps of 10 ms, and a shorter run may fit into the buffers.
    private static let leastSeconds = 1.0
    private static let harmlessLatenessNanoseconds: UInt64 = 1_000_000

    private let start = SystemClock().monotonicNanoseconds()
    private let process = ProcessorTime.ofThisProcess()
    private let threads = ProcessorTime.ofThreads()

    /// - Returns: the reasons, of which there are usually none.
    func bottlenecks(_ writers: [ProducerThread.Effort], hasRate: Bool, _ result: Measurement) -> [String] {
        let seconds = Double(SystemClock().monotonicNanoseconds() - start) / 1e9
        guard seconds >= Self.leastSeconds else { return [] }
        let cores = (ProcessorTime.ofThisProcess() - process).total / seconds
        if cores >= Self.busyShare * Double(Machine.coreCount) {
            return [
                "it has used \(DecimalText.format(cores, fractionDigits: 1)) of \(Machine.coreCount) cores"
            ]
        }
        let times = ProcessorTime.ofThreads().map { $0.value.total - (threads[$0.key]?.total ?? 0) }
        let busiest = ((times + writers.map(\.cpuSeconds)).max() ?? 0) / seconds
        if busiest >= Self.busyShare {
            return ["one of its threads was busy for \(min(100, Int(busiest * 100))) % of the time"]
        }
        if hasRate {
            var lateness = LatencyHistogram()
            for writer in writers { lateness.merge(writer.lateness) }
            let (late, latency) = (lateness.percentile(99), result.written?.latency.percentile(99) ?? 0)
            guard late > max(Self.harmlessLatenessNanoseconds, latency / 4) else { return [] }
            return ["it sent 1 % of the records \(DurationText.format(nanoseconds: late)) late or more"]
        }
        let waits = writers.contains {
            Double($0.waitNanoseconds) > (1 - Self.busyShare) * Double($0.nanoseconds)
        }
        let isLong = writers.contains { Double($0.nanoseconds) / 1e9 >= Self.leastSeconds }
        return isLong && !waits ? ["it could not keep the producers' buffers full"] : []
    }
}
