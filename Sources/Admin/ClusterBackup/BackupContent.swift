import Base
import DMQClient
import RecordFormat
import Security
internal import TextFormats

/// Everything in a backup but the records, and how far these were copied. docs/reference/backup.md describes
/// its file.
struct BackupContent {
    /// Changes when an older release could misread a backup.
    static let newestVersion: Int64 = 3

    var recordCount: Int64 { topics.flatMap(\.partitions).reduce(0) { $0 + $1.recordCount } }

    /// The copied records of a partition.
    struct Partition: Equatable {
        let number: Int32
        /// The offset in the cluster of the next record to copy; nil before the first one.
        var next: Offset?
        /// The valid bytes of the partition's file. Bytes after them are from an interrupted run.
        var byteCount: Int64 = 0
        var recordCount: Int64 = 0
        /// Where the last batch begins in the file; nil if that is unknown.
        var lastPosition: Int64?
        /// The log start offset in the cluster, if the file may have records before it.
        var start: Offset?
        /// How often the partition was copied again from its beginning, each time into a new file.
        var generation: Int64 = 0
        /// The copy is damaged or may lack tombstones, and has to be made again.
        var isDoubtful = false
        /// Where the first batch begins. Pruning raises it, only in a bucket.
        var firstPosition: Int64 = 0
        /// Earlier values of `start` for pruning, the oldest first.
        var deletions: [Deletion] = []
        /// Damaged positions that a restore leaves out, in order. Not stored.
        var gaps: [Range<Int64>] = []
    }

    /// At this time the cluster had deleted the records before an offset.
    struct Deletion: Equatable {
        let time: Int64
        let start: Offset
    }

    /// A setting that differs from its default.
    struct ChangedSetting: Equatable {
        let name: String
        let value: String
    }

    struct Topic: Equatable {
        var name: String
        let id: TopicID
        /// Nil in a cluster with one broker, which says nothing about other clusters.
        var replicationFactor: Int?
        var settings: [ChangedSetting] = []
        /// The retention and cleanup policy that it has from its brokers; nil in backups up to release 0.7.0.
        var inherited: [ChangedSetting]?
        var partitions: [Partition] = []
        /// The start of the first run that did not find the topic in the cluster.
        var missingSince: Int64?
        /// Its name in the backup, if a restore has given it another one. Not stored.
        var originalName: String?
    }

    /// The committed offset of a group, which refers to the offsets of the cluster.
    struct Commit: Equatable {
        let group: String
        var partition: TopicPartition
        var offset: Offset
        let metadata: String
        /// Whether it is the start offset of a share group.
        var isShared = false
    }

    struct Quota: Equatable {
        let entity: QuotaEntity
        let values: [String: Double]
    }

    var clusterID: String
    /// Names and patterns of the topics; empty for all.
    var selection: [String]
    /// When the last complete run began; nil before the first one, and while a run has not ended.
    var completed: Int64?
    var topics: [Topic] = []
    var commits: [Commit] = []
    var groupSettings: [GroupSettingsCopy] = []
    var quotas: [Quota] = []
    var access: [AccessControlEntry] = []
    /// Settings for all brokers.
    var brokerSettings: [ChangedSetting] = []

    init(clusterID: String, selection: [String]) {
        self.clusterID = clusterID
        self.selection = selection
    }
}

// MARK: JSON

extension BackupContent {
    func write(to json: inout JSONText, revision: Int64? = nil) {
        json.object { json in
            if let revision { json.field("revision", revision) }
            json.field("cluster", clusterID)
            json.array("selection") { json in for text in selection { json.value(text) } }
            json.field("completed", completed)
            json.array("topics") { json in for topic in topics { Self.write(topic, to: &json) } }
            writeGroups(to: &json)
            json.array("quotas") { json in for quota in quotas { Self.write(quota, to: &json) } }
            json.array("acls") { json in for entry in access { Self.write(entry, to: &json) } }
            Self.write(brokerSettings, "brokerSettings", to: &json)
        }
    }

    private func writeGroups(to json: inout JSONText) {
        Self.write(commits.filter { !$0.isShared }, "commits", to: &json)
        // In a list of their own, so that older releases do not make consumer groups of them.
        let shared = commits.filter(\.isShared)
        if !shared.isEmpty { Self.write(shared, "shareOffsets", to: &json) }
        if groupSettings.isEmpty { return }
        json.array("groupSettings") { json in
            for entry in groupSettings {
                json.object { json in
                    json.field("group", entry.group)
                    Self.write(entry.settings, "settings", to: &json)
                }
            }
        }
    }

    private static func write(_ commits: [Commit], _ name: String, to json: inout JSONText) {
        json.array(name) { json in
            for commit in commits {
                json.object { json in
                    json.field("group", commit.group)
                    json.field("topic", commit.partition.topic)
                    json.field("partition", commit.partition.partition)
                    json.field("offset", commit.offset.rawValue)
                    json.field("metadata", commit.metadata)
                }
            }
        }
    }

    private static func write(_ settings: [ChangedSetting], _ name: String, to json: inout JSONText) {
        json.array(name) { json in
            for setting in settings {
                json.object { json in
                    json.field("name", setting.name)
                    json.field("value", setting.value)
                }
            }
        }
    }

    private static func write(_ topic: Topic, to json: inout JSONText) {
        json.object { json in
            json.field("name", topic.name)
            json.field("id", "\(topic.id)")
            json.field("replicationFactor", topic.replicationFactor)
            if let time = topic.missingSince { json.field("missingSince", time) }
            write(topic.settings, "settings", to: &json)
            if let inherited = topic.inherited { write(inherited, "inherited", to: &json) }
            json.array("partitions") { json in
                for partition in topic.partitions {
                    json.object { json in
                        json.field("partition", partition.number)
                        json.field("next", partition.next?.rawValue)
                        json.field("bytes", partition.byteCount)
                        json.field("records", partition.recordCount)
                        if let position = partition.lastPosition { json.field("last", position) }
                        if let start = partition.start { json.field("start", start.rawValue) }
                        if partition.generation > 0 { json.field("generation", partition.generation) }
                        if partition.isDoubtful { json.field("doubtful", true) }
                        if partition.firstPosition > 0 { json.field("first", partition.firstPosition) }
                        if !partition.deletions.isEmpty { write(partition.deletions, to: &json) }
                    }
                }
            }
        }
    }

    private static func write(_ deletions: [Deletion], to json: inout JSONText) {
        json.array("deletions") { json in
            for deletion in deletions {
                json.object { json in
                    json.field("time", deletion.time)
                    json.field("start", deletion.start.rawValue)
                }
            }
        }
    }

    private static func write(_ quota: Quota, to json: inout JSONText) {
        json.object { json in
            json.array("entity") { json in
                for (kind, name) in quota.entity.parts.sorted(by: { $0.key.rawValue < $1.key.rawValue }) {
                    json.object { json in
                        json.field("type", kind.rawValue)
                        if case .named(let text) = name { json.field("name", text) }
                    }
                }
            }
            json.object("values") { json in
                for (name, value) in quota.values.sorted(by: { $0.key < $1.key }) { json.field(name, value) }
            }
        }
    }

    private static func write(_ entry: AccessControlEntry, to json: inout JSONText) {
        json.object { json in
            json.field("principal", "\(entry.principal)")
            json.field("host", entry.host.text)
            json.field("operation", entry.operationCode)
            json.field("permission", entry.permissionCode)
            json.field("resourceType", entry.pattern.type.rawValue)
            json.field("resource", entry.pattern.name)
            json.field("pattern", entry.pattern.kind.rawValue)
        }
    }

    /// Nil if a field is missing or has an impossible value.
    init?(_ json: OrderedJSON) {
        guard let clusterID = json["cluster"]?.text,
            let selection = Self.all(json["selection"], { $0.text }),
            let topics = Self.all(json["topics"], Self.topic),
            let commits = Self.all(json["commits"], { Self.commit($0, isShared: false) }),
            let shared = Self.all(json["shareOffsets"] ?? .array([]), { Self.commit($0, isShared: true) }),
            let groups = Self.all(json["groupSettings"] ?? .array([]), Self.group),
            let quotas = Self.all(json["quotas"], Self.quota),
            let access = Self.all(json["acls"], Self.entry),
            let settings = Self.all(json["brokerSettings"], Self.setting)
        else { return nil }
        self.init(clusterID: clusterID, selection: selection)
        completed = json["completed"]?.integer
        self.topics = topics
        self.commits = commits + shared
        groupSettings = groups
        self.quotas = quotas
        self.access = access
        brokerSettings = settings
    }

    /// Nil unless all elements can be read.
    private static func all<Value>(_ json: OrderedJSON?, _ read: (OrderedJSON) -> Value?) -> [Value]? {
        guard let array = json?.array else { return nil }
        let values = array.compactMap(read)
        return values.count == array.count ? values : nil
    }

    private static func setting(_ json: OrderedJSON) -> ChangedSetting? {
        guard let name = json["name"]?.text, let value = json["value"]?.text else { return nil }
        return ChangedSetting(name: name, value: value)
    }

    private static func topic(_ json: OrderedJSON) -> Topic? {
        guard let name = json["name"]?.text, isSafe(name), let id = json["id"]?.text.flatMap({ TopicID($0) }),
            let settings = all(json["settings"], setting),
            let partitions = all(json["partitions"], partition),
            partitions.enumerated().allSatisfy({ $0.offset == Int($0.element.number) })
        else { return nil }
        let factor = json["replicationFactor"]?.integer
        guard factor.map({ (1...Int64(Int16.max)).contains($0) }) != false else { return nil }
        return Topic(
            name: name, id: id, replicationFactor: factor.map { Int($0) }, settings: settings,
            inherited: all(json["inherited"], setting), partitions: partitions,
            missingSince: json["missingSince"]?.integer)
    }

    /// Whether a name cannot lead out of the folder: it becomes a part of paths.
    private static func isSafe(_ name: String) -> Bool {
        !name.isEmpty && name != "." && name != ".." && !name.contains("/")
    }

    private static func partition(_ json: OrderedJSON) -> Partition? {
        guard let number = json["partition"]?.integer.flatMap({ Int32(exactly: $0) }),
            let byteCount = json["bytes"]?.integer, byteCount >= 0,
            let recordCount = json["records"]?.integer, recordCount >= 0
        else { return nil }
        let (next, start, last) = (json["next"]?.integer, json["start"]?.integer, json["last"]?.integer)
        let generation = json["generation"]?.integer ?? 0
        guard next ?? 0 >= 0, start ?? 0 >= 0, last.map({ (0..<byteCount).contains($0) }) != false,
            (0..<Int64.max).contains(generation)
        else { return nil }
        var partition = Partition(
            number: number, next: next.map { Offset($0) }, byteCount: byteCount, recordCount: recordCount,
            lastPosition: last, start: start.map { Offset($0) }, generation: generation)
        if case .bool(true)? = json["doubtful"] { partition.isDoubtful = true }
        partition.deletions = all(json["deletions"], deletion) ?? []
        partition.firstPosition = json["first"]?.integer ?? 0
        return (0...(last ?? byteCount)).contains(partition.firstPosition) ? partition : nil
    }

    private static func deletion(_ json: OrderedJSON) -> Deletion? {
        guard let time = json["time"]?.integer, let start = json["start"]?.integer else { return nil }
        return Deletion(time: time, start: Offset(start))
    }

    private static func group(_ json: OrderedJSON) -> GroupSettingsCopy? {
        guard let group = json["group"]?.text, let settings = all(json["settings"], setting) else {
            return nil
        }
        return GroupSettingsCopy(group: group, settings: settings)
    }

    private static func commit(_ json: OrderedJSON, isShared: Bool) -> Commit? {
        guard let group = json["group"]?.text, let topic = json["topic"]?.text,
            let number = json["partition"]?.integer.flatMap({ Int32(exactly: $0) }),
            let offset = json["offset"]?.integer, offset >= 0, let metadata = json["metadata"]?.text
        else { return nil }
        return Commit(
            group: group, partition: TopicPartition(topic: topic, partition: number), offset: Offset(offset),
            metadata: metadata, isShared: isShared)
    }

    private static func quota(_ json: OrderedJSON) -> Quota? {
        guard case .object(let fields)? = json["values"], let parts = json["entity"]?.array else {
            return nil
        }
        var entity = QuotaEntity([:])
        for part in parts {
            guard let kind = part["type"]?.text.flatMap({ QuotaEntity.Kind(rawValue: $0) }) else {
                return nil
            }
            entity.parts[kind] = part["name"]?.text.map { .named($0) } ?? .defaults
        }
        var values: [String: Double] = [:]
        for (name, value) in fields {
            guard let number = value.double else { return nil }
            values[name] = number
        }
        return Quota(entity: entity, values: values)
    }

    private static func entry(_ json: OrderedJSON) -> AccessControlEntry? {
        func code(_ name: String) -> Int8? { json[name]?.integer.flatMap { Int8(exactly: $0) } }
        guard let principal = json["principal"]?.text, let host = json["host"]?.text,
            let resource = json["resource"]?.text, let type = code("resourceType"),
            let pattern = code("pattern"), let operation = code("operation"),
            let permission = code("permission")
        else { return nil }
        return AccessControlEntry(
            resourceType: type, resourceName: resource, patternType: pattern, principal: principal,
            host: host, operation: operation, permissionType: permission)
    }
}
