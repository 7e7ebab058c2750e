internal import Base
internal import ClusterTools
@_spi(Commands) internal import DMQClient
internal import RecordFormat
internal import Settings

/// Keeps a restore from filling the disks with records of tiered topics faster than the brokers upload them.
struct UploadPace {
    private let client: Client
    private let warn: (String) -> Void
    /// The segment size of each tiered topic, by its name.
    private var segmentByteCounts: NameDictionary<Int64> = [:]
    private var uncheckedByteCount = 0
    private var hasWarned = false

    private static let checkByteCount = 16 << 20
    private static let pauseMilliseconds: Int64 = 500

    init(_ topics: [BackupContent.Topic], _ client: Client, warn: @escaping (String) -> Void) async throws {
        self.client = client
        self.warn = warn
        let name = TopicSettings.segmentBytes.name
        for topic in topics where topic.isTiered {
            let size = try await Admin(sharingTimeoutOf: client).describeSettings(
                of: .topic(topic.name), names: [name]
            ).first?.value
            segmentByteCounts[topic.name] = size.flatMap { Int32($0) }.map { Int64($0) }
        }
    }

    /// Enlarges the segments of a topic for a batch that was written before they were made smaller.
    mutating func makeRoom(for byteCount: Int, in topic: String) async throws {
        guard let size = segmentByteCounts[topic], byteCount > size else { return }
        segmentByteCounts[topic] = Int64(2 * byteCount)
        try await Admin(sharingTimeoutOf: client).alterSettings(
            of: .topic(topic), [(TopicSettings.segmentBytes.name, .set("\(2 * byteCount)"))])
        // A leader that learns of it even later refuses the batch, and the next run continues there.
        try await client.pause(milliseconds: 2 * Self.pauseMilliseconds)
    }

    /// Counts written bytes, and waits while the uploads are too far behind.
    mutating func add(_ byteCount: Int) async throws {
        uncheckedByteCount += byteCount
        if segmentByteCounts.isEmpty || uncheckedByteCount < Self.checkByteCount { return }
        uncheckedByteCount = 0
        while let directory = await laggingDirectory() {
            if let failure = directory.remoteStorage?.failure, !exchange(&hasWarned, with: true) {
                warn("the restore waits for the uploads of broker \(directory.broker): \(failure)")
            }
            try await client.pause(milliseconds: Self.pauseMilliseconds)
        }
    }

    private func laggingDirectory() async -> LogDirectoryDescription? {
        (try? await Admin(sharingTimeoutOf: client).describeLogDirectories())?.found.first { directory in
            directory.replicas.contains { replica in
                guard let size = segmentByteCounts[replica.partition.topic] else { return false }
                // One segment is uploaded while the next is written.
                return replica.remote?.lagByteCount ?? 0 > 2 * size + Int64(Self.checkByteCount)
            }
        }
    }
}
