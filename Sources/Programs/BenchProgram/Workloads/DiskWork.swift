import Base
import SystemIO

/// What a run has asked of the first node's disk.
enum DiskWork {
    /// The writes of all processes to its block device, if the kernel counts them.
    private static let device = ["write requests", "flushes", "written bytes"].map {
        Metric($0, "per record")
    }
    private static let frames = Metric("frames of a journal", "1/s")
    private static let laps = Metric("laps of a journal", "")
    static let metrics = device + [frames, laps]

    /// Adds the disk's work during `body` to its sample.
    static func counted(of cluster: TestedCluster, _ body: () throws -> Sample) throws -> Sample {
        let counters = PosixFileSystem().diskCounters(at: cluster.dataPath(of: 0))
        func writes() -> [UInt64] {
            counters().writes.map { [$0.requestCount, $0.flushCount, $0.byteCount] } ?? []
        }
        func journal() -> MetricsPage? { cluster.speaksDMQ ? try? cluster.metrics(of: 0) : nil }
        let (journalBefore, before) = (journal(), writes())
        var sample = try body()
        for (metric, count) in zip(device, zip(writes(), before).map { $0 - $1 }) {
            sample[metric] = Double(count) / Double(max(sample.recordCount, 1))
        }
        guard let after = journal(), after.sum("dmq_journal_bytes") > 0 else { return sample }
        func growth(_ name: String) -> Double { after.sum(name) - (journalBefore?.sum(name) ?? 0) }
        sample[frames] = growth("dmq_journal_writes_total") / sample.seconds
        sample[laps] = growth("dmq_journal_written_bytes_total") / after.sum("dmq_journal_bytes")
        return sample
    }

    /// The median time of the cheapest durable write: one block that was written before.
    static func syncNanoseconds(of disk: ClusterPlan.Disk, in parent: String) throws -> UInt64 {
        let directory = try WorkDirectory(in: parent)
        var volume: LimitedVolume?
        switch disk {
        case .real: break
        case .limited(let profile, let fileSystem):
            volume = try LimitedVolume(profile: profile, fileSystem: fileSystem, in: directory)
        case .model(let model): return UInt64(model.syncMicroseconds) * 1000
        }
        defer { withExtendedLifetime((volume, directory)) {} }
        return try syncNanoseconds(of: "\(volume?.path ?? directory.path)/probe")
    }

    private static func syncNanoseconds(of path: String) throws -> UInt64 {
        let file = try PosixFileSystem().open(path, .createSynced)
        let block = BufferSlice(IOBuffer(byteCount: IOBuffer.alignedByteCount), 0..<4096)
        let times = try (0..<51).map { _ in try milliseconds { try file.write([block], at: 0) } }
        return UInt64((median(of: times) ?? 0) * 1e6)
    }
}
