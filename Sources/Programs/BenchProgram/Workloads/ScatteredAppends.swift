import Base
import CBaseline
import LoadGenerator
import SystemIO

/// The disk's part of keyed traffic, in C: each record is appended to a random file, without a network,
/// batches or linger time.
struct ScatteredAppends {
    let fileCount: Int
    let recordByteCount: Int
    /// Records per second.
    let rate: Int
    let durationNanoseconds: UInt64
    /// Where its temporary directory is created.
    let parent: String

    /// One for each way to acknowledge an append.
    var references: [Reference] {
        [("C cache", dmq_scatter_cache), ("C syncs", dmq_scatter_syncs), ("C journal", dmq_scatter_journal)]
            .map { name, method in Reference(name: name) { try run(method) } }
    }

    private var interval: UInt64 { 1_000_000_000 / UInt64(rate) }

    private func run(_ method: dmq_scatter_method) throws -> Sample {
        let directory = try WorkDirectory(in: parent)
        let path = directory.path
        var files: [Int32] = []
        defer {
            for file in files { dmq_baseline_close(file) }
            withExtendedLifetime(directory) {}
        }
        for number in 0..<fileCount {
            files.append(try checked(dmq_baseline_open("\(path)/\(number)", 0)))
        }
        // The first sync of a new file also writes its directory, which the broker's warm-up covers.
        for file in files { try checked(dmq_baseline_sync(file)) }
        let count = max(1, Int(durationNanoseconds / interval))
        var plan = dmq_scatter_plan(
            method: method, fileCount: Int32(fileCount), count: UInt64(count), interval: interval,
            recordByteCount: recordByteCount, journal: -1,
            journalMebibytes: Int32(min(32, 1 + (count * recordByteCount) >> 20)))
        if method == dmq_scatter_journal {
            plan.journal = try checked(dmq_journal_create("\(path)/journal", plan.journalMebibytes))
            files.append(plan.journal)
        }
        var latencies = [UInt64](repeating: 0, count: count)
        var sample = try Sample.measured(.process) { _ in
            try checked(dmq_baseline_scatter(files, &plan, &latencies))
        }
        add(latencies, to: &sample)
        return sample
    }

    private func add(_ latencies: [UInt64], to sample: inout Sample) {
        var meter = FlowMeter()
        // The run ends with its last acknowledgement; the syncs after a journal only count as CPU time.
        sample.wallNanoseconds = 0
        for (number, latency) in latencies.enumerated() {
            let due = UInt64(number) * interval
            sample.operationLatency.record(latency)
            meter.time(latency, at: due)
            sample.wallNanoseconds = max(sample.wallNanoseconds, due + latency)
        }
        sample.recordCount = UInt64(latencies.count)
        sample.operationCount = sample.recordCount
        sample.byteCount = UInt64(latencies.count * recordByteCount)
        sample[.worstLatency] = Double(meter.flow.worstLatency(within: durationNanoseconds)) / 1000
    }

    @discardableResult
    private func checked(_ result: Int32) throws -> Int32 {
        guard result >= 0 else { throw BenchmarkError.baselineFailed(String(cString: dmq_error_text())) }
        return result
    }
}
