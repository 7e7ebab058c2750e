// `bootstrap.checkpoint` in the directory of the metadata log: records that a new cluster begins with, in the
// format of a snapshot (ClusterMetadata/MetadataSnapshot.swift). `dmq cluster format` writes it, as Kafka's
// kafka-storage.sh does. The first leader of the quorum writes its features and users to the metadata log.

internal import Base
public import ClusterMetadata
public import KafkaProtocol
internal import LogStorage
public import RecordFormat
public import SystemIO

/// The file `bootstrap.checkpoint`, which holds the initial feature levels and SCRAM users of a new cluster.
public enum BootstrapCheckpoint {
    static let fileName = "bootstrap.checkpoint"
    /// The snapshot ID in the file: offset 0 and epoch 0, because no records precede it.
    private static let id = MetadataSnapshotID(endOffset: .zero, epoch: LeaderEpoch(0))

    /// Writes the file atomically. On return it is synced, and readable only by its owner.
    ///
    /// - Parameter directory: the log directory that contains the metadata log.
    public static func write(
        _ users: [UserScramCredentialRecord], features: InitialFeatures = .kafka42, in directory: String,
        _ fileSystem: any FileSystem, now: Timestamp
    ) throws(IOError) {
        var image = MetadataImage()
        for record in records(features.levels) + users.map({ .userScramCredential($0) }) {
            do {
                try image.apply(record)
            } catch {
                invariantFailed("the first record of a cluster does not fit: \(error)")
            }
        }
        let target = LogLayout.path(directory, fileName)
        let part = target + ".tmp"
        let file = try fileSystem.open(part, .createOrOpen)
        try fileSystem.makePrivate(part)
        try SnapshotFiles.fill(file, image, voters: nil, id, lastTimestamp: now, now: now)
        try fileSystem.rename(part, to: target)
        try fileSystem.syncDirectory(directory)
    }

    /// Whether `directory` contains `bootstrap.checkpoint`.
    public static func exists(in directory: String, _ fileSystem: any FileSystem) throws(IOError) -> Bool {
        try fileSystem.attributes(of: LogLayout.path(directory, fileName)) != nil
    }

    /// Reads the metadata in `bootstrap.checkpoint`. Returns an empty image if the file does not exist.
    static func read(
        in directory: String, _ fileSystem: any FileSystem
    ) throws(SnapshotFileError) -> MetadataImage {
        do throws(IOError) {
            guard try exists(in: directory, fileSystem) else { return MetadataImage() }
        } catch {
            throw .io(error)
        }
        return try SnapshotFiles.read(id, at: LogLayout.path(directory, fileName), fileSystem).image
    }

    /// The records that set feature levels. metadata.version comes first, because Kafka needs it to parse the
    /// other records.
    static func records(_ levels: [String: Int16], hasRackReads: Bool = false, founded: Int64? = nil)
        -> [MetadataRecord]
    {
        let version = MetadataVersion.featureName
        let names = [version] + levels.keys.filter { $0 != version }.sorted()
        return names.compactMap { name in
            levels[name].map { .feature(name, level: $0, hasRackReads: hasRackReads, founded: founded) }
        }
    }
}

extension MetadataLog {
    /// The initial features and users from `bootstrap.checkpoint`; empty if that is missing or unreadable.
    var bootstrapImage: MetadataImage {
        do throws(SnapshotFileError) {
            return try BootstrapCheckpoint.read(in: log.directory.path, log.directory.fileSystem)
        } catch {
            logger.log(
                .error, "features and users of the new cluster cannot be read",
                [
                    LogField("path", LogLayout.path(log.directory.path, BootstrapCheckpoint.fileName)),
                    LogField("reason", error),
                ])
            return MetadataImage()
        }
    }

    /// Makes the log's directory readable only by its owner, because the log holds keys and passwords.
    /// Also restricts a directory from Kafka or an earlier release, or on a volume shared with a group.
    func restrictAccess() {
        do throws(IOError) {
            try log.directory.fileSystem.makePrivate(log.path)
        } catch {
            logger.log(
                .warn, "other users of this machine may read the metadata log, which has credentials",
                [LogField("path", log.path), LogField("reason", error)])
        }
    }
}

extension Controller {
    /// The first records of a new cluster. They are written as one batch, so a crash leaves all or none.
    var bootstrapRecords: [MetadataRecord] {
        let formatted = quorum.log.bootstrapImage
        let levels =
            configuration.initialFeatures?.levels
            ?? (formatted.features.isEmpty ? InitialFeatures.kafka42.levels : formatted.features)
        let features = BootstrapCheckpoint.records(
            levels, hasRackReads: true, founded: timeSource.wallClockMilliseconds())
        return features + ClusterMinimum.records(following: features, image, policy)
            + formatted.credentials.records
    }

    /// Reads the metadata in this node's log, committed or not. For use before `start`, when the node does
    /// not know yet which records are committed.
    public func localMetadata() throws(MetadataLogError) -> MetadataImage {
        var metadata = try quorum.log.load()
        var delta = MetadataDelta()
        try quorum.log.replay(into: &metadata, upTo: quorum.log.log.logEndOffset, noting: &delta)
        return metadata.image.features.isEmpty ? quorum.log.bootstrapImage : metadata.image
    }
}
