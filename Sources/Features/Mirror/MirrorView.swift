internal import Base
public import ClusterMetadata
internal import ClusterRules
public import KafkaProtocol
public import RecordFormat

extension MirrorStage {
    /// Whether records, settings and group offsets follow the source.
    public var follows: Bool { self == .following || self == .draining }

    /// Whether the topic goes on to the next stage as soon as its leaders have done their part.
    public var isPassing: Bool { self == .cutting || self == .stopping || self == .aborting }
}

/// The names that match one of some patterns, and none of others.
public struct NameFilter: Sendable {
    fileprivate let included: [String]
    fileprivate let excluded: [String]

    /// Whether no name can match.
    public var isEmpty: Bool { included.isEmpty || excluded.contains("*") }

    /// Whether the name passes.
    public func includes(_ name: String) -> Bool {
        included.contains { NamePattern($0).matches(name) }
            && !excluded.contains { NamePattern($0).matches(name) }
    }
}

extension MirrorImage {
    public var groupFilter: NameFilter {
        NameFilter(included: self[.groups] == nil ? ["*"] : list(.groups), excluded: list(.excludedGroups))
    }

    /// Each cluster keeps its own `__*`.
    var topicFilter: NameFilter {
        NameFilter(included: list(.topics), excluded: list(.excludedTopics) + ["__*"])
    }

    public var schemas: MirroredSchemas {
        if topicFilter.includes(SchemaTopic.name) { return .chosen }
        let isAllowed = NameFilter(included: ["*"], excluded: list(.excludedTopics)).includes(
            SchemaTopic.name)
        return isAllowed && self[.schemas] == "true" ? .takenAlong : .leftOut
    }

    /// The topics of the source that the mirror is to copy, in order.
    public func selection(in source: SourceView) -> [String] {
        source.topics.keys.filter(topicFilter.includes).sorted()
    }
}

extension MirrorsImage {
    /// Whether a mirror would copy a topic of this name. A client's mere question must not create it here.
    public func reserves(_ name: String) -> Bool {
        sorted.contains { $0.phase != .ended && $0.topicFilter.includes(name) }
    }
}

/// A mirror with its topics, as the metadata have them at one moment.
public struct MirrorView: Sendable {
    /// One of the topics.
    public struct Topic: Sendable {
        public let image: TopicImage
        public let state: MirroredTopic
        public let stage: MirrorStage

        init(image: TopicImage, state: MirroredTopic) {
            self.image = image
            self.state = state
            stage = state.stage
        }

        public var name: String { image.name }
        var numbers: Range<Int32> { 0..<Int32(image.partitions.count) }
        public var partitions: [TopicPartition] { numbers.map { TopicPartition(topic: name, partition: $0) } }

        /// A change of the topic, to which more can be added.
        func change(to stage: MirrorStage? = nil) -> UpdateMirrorRequest.Topic {
            var change = UpdateMirrorRequest.Topic(name: name, topicID: image.id)
            if let stage { change.set(.stage, stage.rawValue) }
            return change
        }

        /// The values that let its stopped partitions be checked again.
        var withoutStops: [UpdateMirrorRequest.TopicValue] {
            numbers.filter { state.stopReason(of: $0) != nil }.map { .init(name: MirroredTopic.stopKey($0)) }
        }
    }

    public let mirror: MirrorImage
    /// In the order of their names.
    public let topics: [Topic]
    /// Those that wait for their promotion.
    public let drainingTopics: [Topic]
    private let positions: NameDictionary<Int>

    public init?(_ name: String, in metadata: MetadataImage) {
        guard let mirror = metadata.mirrors[name] else { return nil }
        self.mirror = mirror
        var topics: [Topic] = []
        for (id, state) in metadata.mirrors.topics where state.mirror == name {
            if let image = metadata.topics[id] { topics.append(Topic(image: image, state: state)) }
        }
        self.topics = topics.sorted { $0.name < $1.name }
        drainingTopics = self.topics.filter { $0.stage == .draining }
        positions = NameDictionary(uniqueKeysWithValues: self.topics.enumerated().map { ($1.name, $0) })
    }

    public subscript(name: String) -> Topic? { positions[name].map { topics[$0] } }

    /// The pause between checks whose cost grows with the topics: `interval` for each 200, at most six times.
    public func stretched(_ interval: Int) -> Int64 { Int64(interval * min(1 + topics.count / 200, 6)) }

    public var state: MirrorState {
        if topics.contains(where: { $0.stage == .fenced || $0.stage == .cutting }) { return .reversing }
        switch mirror.phase {
        case .following: return .following
        case .paused: return .paused
        case .promoting: return .promoting
        case .ended: return topics.allSatisfy { $0.stage == .promoted } ? .promoted : .promoting
        }
    }

    /// Whether a promotion waits for the source.
    public var isDraining: Bool { mirror.phase == .promoting || !drainingTopics.isEmpty }

    /// An update that applies only if the mirror is still as it is here.
    func update(_ topics: [UpdateMirrorRequest.Topic] = [], phase: MirrorImage.Phase? = nil)
        -> UpdateMirrorRequest
    {
        var update = UpdateMirrorRequest(name: mirror.name, revision: mirror.revision, topics: topics)
        if let phase { update.values = [.init(name: MirrorImage.Key.phase.rawValue, value: phase.rawValue)] }
        return update
    }
}

extension UpdateMirrorRequest.Topic {
    mutating func set(_ key: MirroredTopic.Key, _ value: String?) {
        values.append(.init(name: key.rawValue, value: value))
    }

    /// Makes the topic one of a mirror's.
    mutating func join(_ mirror: String, stage: MirrorStage, sourceID: TopicID) {
        set(.mirror, mirror)
        set(.stage, stage.rawValue)
        set(.sourceID, "\(sourceID)")
    }
}
