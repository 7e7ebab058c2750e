import Base
import CBaseline
import SystemIO

/// What a run has asked of the disk.
struct DiskWork {
    /// The writes of all processes to the first node's block device; nil if the kernel does not count them.
    var device: (requests: UInt64, flushes: UInt64, bytes: UInt64)?
    /// The writes of the first node's journal; nil if that node has none.
    var journal: (frames: Double, laps: Double)?

    /// Adds the disk's work during `body` to its sample.
    static func counted(of cluster: TestedCluster, _ body: () throws -> Sample) throws -> Sample {
        let counters = PosixFileSystem().diskCounters(at: cluster.dataPath(of: 0))
        let (journalBefore, before) = (journalMetrics(of: cluster), counters().writes)
        var sample = try body()
        if let before, let after = counters().writes {
            sample.diskWork.device = (
                after.requestCount - before.requestCount, after.flushCount - before.flushCount,
                after.byteCount - before.byteCount
            )
        }
        let after = journalMetrics(of: cluster)
        func growth(_ name: String) -> Double { (after?.sum(name) ?? 0) - (journalBefore?.sum(name) ?? 0) }
        if let size = after?.sum("dmq_journal_bytes"), size > 0 {
            let written = growth("dmq_journal_written_bytes_total")
            sample.diskWork.journal = (growth("dmq_journal_writes_total"), written / size)
        }
        return sample
    }

    private static func journalMetrics(of cluster: TestedCluster) -> MetricsPage? {
        cluster.isKafka ? nil : try? cluster.metrics(of: 0)
    }

    /// The median nanoseconds of the cheapest durable write: one block that was written before.
    static func syncTime(in directory: WorkDirectory) throws -> UInt64 {
        let path = try directory.makeDirectory("probe")
        defer { try? directory.remove(path) }
        let file = try directory.fileSystem.open("\(path)/file", .createSynced)
        let block = BufferSlice(IOBuffer(byteCount: IOBuffer.alignedByteCount), 0..<4096)
        var times = LatencyHistogram()
        for _ in 0..<51 {
            let start = dmq_nanoseconds()
            try file.write([block], at: 0)
            times.record(dmq_nanoseconds() - start)
        }
        return times.percentile(50)
    }

    static let metrics = [
        perRecord("write requests") { $0.device?.requests }, perRecord("flushes") { $0.device?.flushes },
        perRecord("written bytes") { $0.device?.bytes },
        Metric("frames of a journal", "1/s") { sample in
            sample.diskWork.journal.map { $0.frames * 1e9 / Double(max(sample.wallNanoseconds, 1)) }
        },
        Metric("laps of a journal", "") { $0.diskWork.journal?.laps },
    ]

    private static func perRecord(_ name: String, _ count: @escaping @Sendable (DiskWork) -> UInt64?)
        -> Metric
    {
        Metric(name, "per record") { sample in
            count(sample.diskWork).map { Double($0) / Double(max(sample.recordCount, 1)) }
        }
    }
}
