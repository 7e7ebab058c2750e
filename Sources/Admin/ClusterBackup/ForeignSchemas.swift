import Base
internal import ClusterTools
import DMQClient
import RecordFormat
internal import RemoteLog
internal import SchemaFormat
internal import Schemas
internal import TextFormats

/// The schema IDs of a backup or an archive that do not mean the same schema in the cluster of a restore.
struct ForeignSchemas {
    /// The subjects of each such ID.
    private var subjects: [Int32: NameSet] = [:]

    /// A version of a subject, as `_schemas` has it.
    private struct Version {
        let id: Int32
        let subject: String
        /// The type, the text and the references.
        let meaning: [String]
        let hasReferences: Bool
    }

    /// Reads the cluster's `_schemas`. A topic that this user may not read counts as empty.
    /// - Parameter includesMissing: also IDs that the cluster lacks, and will give to other schemas.
    init(_ saved: SchemaLog, includesMissing: Bool, _ client: Client) async throws {
        var present: [[UInt8]: Version] = [:]
        do {
            present = Self.versions(in: try await PresentSchemas.find(client)?.read() ?? SchemaLog())
        } catch let error as ClientError where error.code == .topicAuthorizationFailed {}
        let wanted = Self.versions(in: saved)
        let meanings = Dictionary(present.values.map { ($0.id, $0.meaning) }) { first, _ in first }
        // A reference names a subject and a version, which may be another schema in each registry.
        let referencesAgree = wanted.allSatisfy { (present[$0.key] ?? $0.value).meaning == $0.value.meaning }
        for version in wanted.values {
            let isForeign = meanings[version.id].map {
                $0 != version.meaning || (version.hasReferences && !referencesAgree)
            }
            if isForeign ?? includesMissing { subjects[version.id, default: []].insert(version.subject) }
        }
    }

    /// By the keys of their records. Deleted versions count, because records may still have their IDs.
    private static func versions(in log: SchemaLog) -> [[UInt8]: Version] {
        var versions: [[UInt8]: Version] = [:]
        for record in log.records {
            guard let key = record.key, let value = record.value,
                let json = try? OrderedJSON.parse(value, maximumDepth: 32), let text = json["schema"]?.text,
                let id = json["id"]?.integer.flatMap({ Int32(exactly: $0) })
            else { continue }
            let references = (json["references"]?.array ?? []).map(\.withSortedKeys.printed)
            versions[key] = Version(
                id: id, subject: json["subject"]?.text ?? "",
                meaning: [json["schemaType"]?.text ?? "AVRO", text] + references,
                hasReferences: !references.isEmpty)
        }
        return versions
    }

    /// Half a sentence on why a topic with this ID is not restored.
    static func refusal(_ id: Int32) -> String {
        "its schema ID \(id) does not mean the same schema in this cluster; restore it to an empty cluster "
            + "and import it from there with dmq produce --from-json, or keep the IDs with --skip-schemas"
    }

    private func belongs(_ id: Int32, to topic: String) -> Bool {
        subjects[id]?.contains { $0.hasPrefix("\(topic)-") } == true
    }

    /// The first such ID in the records of a topic, which are read only if there are any such IDs.
    func firstID(in topic: BackupContent.Topic, _ folder: BackupFolder) throws -> Int32? {
        let decompressor = Decompressor()
        for partition in topic.partitions where !subjects.isEmpty {
            guard let file = try folder.batches(topic, partition) else { continue }
            if let start = partition.start { _ = try file.skip(before: start) }
            while let header = try file.peek() {
                let batch = try file.readBatch(header)
                // The restore reports records that cannot be read.
                let records = try? RecordBatch.records(
                    of: batch.bytes, header: header, decompressor: decompressor)
                for record in records ?? [] {
                    if let id = firstID(in: record, of: topic.originalName ?? topic.name) { return id }
                }
            }
        }
        return nil
    }

    private func firstID(in record: Record, of topic: String) -> Int32? {
        for part in RecordPart.allCases {
            guard case .number(let id)? = FramedPayload(part, of: record)?.id, subjects[id] != nil else {
                continue
            }
            // Exactly 8 bytes could be a number.
            if (part == .key ? record.key : record.value)?.count != 8 || belongs(id, to: topic) { return id }
        }
        return nil
    }

    /// For records in a bucket, which a restore does not read: an ID with a subject that is named after the
    /// topic, or after none of the archive's topics.
    func firstID(ofTopic topic: String, among topics: [String]) -> Int32? {
        subjects.keys.sorted().first { id in
            belongs(id, to: topic) || !topics.contains { belongs(id, to: $0) }
        }
    }
}
