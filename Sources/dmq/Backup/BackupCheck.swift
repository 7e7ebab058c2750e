internal import CommandLineKit
import RecordFormat
import SystemIO
internal import TextFormats

/// `dmq restore --check`: reads a whole backup and verifies all checksums and counts.
enum BackupCheck {
    /// - Returns: the exit status, 1 if something is damaged.
    static func run(_ command: ParsedCommand) throws -> Int32 {
        let folder = try BackupFolder(reading: command.arguments[0])
        guard let content = try folder.read() else { return 1 }
        let choice = TopicChoice(command.texts("topic"))
        let topics = content.topics.filter { choice.isEmpty || choice.includes($0.name) }
        let recordCount = topics.flatMap(\.partitions).reduce(0) { $0 + $1.recordCount }
        var progress = CopyProgress(records: recordCount)
        var faultCount = 0
        for topic in topics {
            for partition in topic.partitions {
                do {
                    try check(folder, topic, partition, &progress)
                } catch {
                    faultCount += 1
                    Program.complain("\(topic.name)-\(partition.number): \(error)")
                }
            }
        }
        progress.end()
        let output = Output()
        let state = content.completed.flatMap { CalendarTime.text(ofMilliseconds: $0) }
        try output.line(
            "\(TopicCommand.count(topics.count, "topic")), \(TopicCommand.count(recordCount, "record")), "
                + "\(ByteCountText.format(progress.byteCount)): "
                + (faultCount == 0 ? "no damage" : "\(TopicCommand.count(faultCount, "partition")) damaged")
                + (state.map { "; backup of \($0)" } ?? "; the last run of dmq backup did not end"))
        try output.flush()
        return faultCount == 0 ? 0 : 1
    }

    private static func check(
        _ folder: BackupFolder, _ topic: BackupContent.Topic, _ partition: BackupContent.Partition,
        _ progress: inout CopyProgress
    ) throws {
        var recordCount: Int64 = 0
        if let file = try folder.batches(topic, partition) {
            while let header = try file.peek() {
                _ = try file.take(header)
                recordCount += Int64(header.recordCount)
                progress.add(records: Int64(header.recordCount), bytes: header.byteCount)
            }
        }
        if recordCount != partition.recordCount {
            throw CommandFailure("it has \(recordCount) records instead of \(partition.recordCount)")
        }
    }
}
