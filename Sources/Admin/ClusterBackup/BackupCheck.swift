internal import ClusterTools
import RecordFormat
public import Settings
import SystemIO

/// Reads a whole backup and verifies all checksums and counts. Needs no cluster.
public struct BackupCheck: Sendable {
    public let topicCount: Int
    public let recordCount: Int64
    public let byteCount: Int64
    public let damagedPartitionCount: Int
    /// When the last run began, in milliseconds since 1970; nil if it did not end.
    public let completed: Int64?

    /// - Parameters:
    ///   - path: the folder of a backup, or a content file in it.
    ///   - selection: names and patterns of topics; empty for all.
    ///   - store: the endpoint and the credentials, if `path` is the URL of a bucket.
    ///   - observer: gets a warning for each damaged partition.
    public init(
        _ path: String, topics selection: [String] = [], store: SettingValues = SettingValues(),
        _ observer: CopyObserver
    ) throws {
        let folder = try BackupFolder(reading: path, store, warn: observer.warn)
        guard let content = try folder.read() else {
            throw folder.absence
        }
        let choice = TopicChoice(selection)
        let topics = content.topics(in: choice)
        recordCount = topics.flatMap(\.partitions).reduce(0) { $0 + $1.recordCount }
        var progress = CopyProgress(records: recordCount, observer)
        var faultCount = 0
        for topic in topics {
            for partition in topic.partitions {
                do {
                    try Self.check(folder, topic, partition, &progress)
                } catch {
                    faultCount += 1
                    observer.warn("\(topic.name)-\(partition.number): \(error)")
                }
            }
        }
        topicCount = topics.count
        byteCount = progress.byteCount
        damagedPartitionCount = faultCount
        completed = content.completed
    }

    private static func check(
        _ folder: BackupFolder, _ topic: BackupContent.Topic, _ partition: BackupContent.Partition,
        _ progress: inout CopyProgress
    ) throws {
        var recordCount: Int64 = 0
        if let file = try folder.batches(topic, partition) {
            while let header = try file.peek() {
                _ = try file.readBatch(header)
                recordCount += Int64(header.recordCount)
                progress.add(records: Int64(header.recordCount), bytes: header.byteCount)
            }
        }
        if recordCount != partition.recordCount {
            throw CommandFailure("it has \(recordCount) records instead of \(partition.recordCount)")
        }
    }
}
