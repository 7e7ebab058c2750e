// Both in the frame of BucketFormat.swift.
//
//   "DMQT"  archive, clusterID (texts), writtenMilliseconds (8), list of topics:
//           name, id (texts), partitionCount (4), replicationFactor (2), folder (text, empty for none),
//           list of settings: name, value (texts)
//   "DMQG"  list of offsets: group, topic (texts), partition (4), offset (8), metadata (text)

internal import Base
public import RecordFormat

/// The topics of a cluster, for a restore.
public struct ClusterDescription: Equatable, Sendable {
    /// A topic, tiered or not.
    public struct Topic: Equatable, Sendable {
        public var name: String
        public var id: TopicID
        public var partitionCount: Int32
        public var replicationFactor: Int16
        /// Its own, and for a tiered topic the retention that it has from the brokers' settings.
        public var settings: [String: String]
        /// Nil if the bucket has none of its records.
        public var folder: String?

        public init(
            name: String, id: TopicID, partitionCount: Int32, replicationFactor: Int16,
            settings: [String: String], folder: String?
        ) {
            self.name = name
            self.id = id
            self.partitionCount = partitionCount
            self.replicationFactor = replicationFactor
            self.settings = settings
            self.folder = folder
        }
    }

    /// Random, because a cluster that replaces a lost one may have the same cluster ID.
    public var archive: String
    public var clusterID: String
    public var writtenMilliseconds: Int64
    public var topics: [Topic]

    public init(archive: String, clusterID: String, writtenMilliseconds: Int64, topics: [Topic]) {
        self.archive = archive
        self.clusterID = clusterID
        self.writtenMilliseconds = writtenMilliseconds
        self.topics = topics
    }
}

extension ClusterDescription: BucketFormat {
    public static var magic: String { "DMQT" }

    public init?(from reader: inout ByteReader) throws(ByteReaderError) {
        self.init(
            archive: try reader.readText(), clusterID: try reader.readText(),
            writtenMilliseconds: try reader.read(), topics: [])
        for _ in 0..<(try reader.readCount()) {
            let name = try reader.readText()
            guard let id = TopicID(try reader.readText()) else { return nil }
            var topic = Topic(
                name: name, id: id, partitionCount: try reader.read(), replicationFactor: try reader.read(),
                settings: [:], folder: try reader.readText())
            if topic.folder?.isEmpty == true { topic.folder = nil }
            for _ in 0..<(try reader.readCount()) {
                let key = try reader.readText()
                topic.settings[key] = try reader.readText()
            }
            guard topic.partitionCount > 0, topic.replicationFactor > 0 else { return nil }
            topics.append(topic)
        }
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(text: archive)
        writer.write(text: clusterID)
        writer.write(writtenMilliseconds)
        writer.write(count: topics.count)
        for topic in topics {
            writer.write(text: topic.name)
            writer.write(text: topic.id.description)
            writer.write(topic.partitionCount)
            writer.write(topic.replicationFactor)
            writer.write(text: topic.folder ?? "")
            writer.write(count: topic.settings.count)
            for (name, value) in topic.settings.sorted(by: { $0.key < $1.key }) {
                writer.write(text: name)
                writer.write(text: value)
            }
        }
    }
}

/// An offset that a group has committed.
public struct GroupOffset: Equatable, Sendable {
    public var group: String
    public var topic: String
    public var partition: Int32
    public var offset: Offset
    public var metadata: String

    public var topicPartition: TopicPartition { TopicPartition(topic: topic, partition: partition) }

    public init(group: String, topic: String, partition: Int32, offset: Offset, metadata: String) {
        self.group = group
        self.topic = topic
        self.partition = partition
        self.offset = offset
        self.metadata = metadata
    }
}

/// The offsets in one partition of `__consumer_offsets`.
public struct GroupOffsets: BucketFormat {
    public static var magic: String { "DMQG" }

    public var all: [GroupOffset] = []

    public init() {}

    public init?(from reader: inout ByteReader) throws(ByteReaderError) {
        for _ in 0..<(try reader.readCount()) {
            all.append(
                GroupOffset(
                    group: try reader.readText(), topic: try reader.readText(), partition: try reader.read(),
                    offset: Offset(try reader.read()), metadata: try reader.readText()))
        }
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(count: all.count)
        for one in all {
            writer.write(text: one.group)
            writer.write(text: one.topic)
            writer.write(one.partition)
            writer.write(one.offset.rawValue)
            writer.write(text: one.metadata)
        }
    }
}
