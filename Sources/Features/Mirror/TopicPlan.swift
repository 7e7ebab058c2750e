internal import Base
public import ClusterMetadata
internal import ClusterRules
public import KafkaProtocol
public import RecordFormat

/// The updates that make the topics, partitions, settings and ACLs of a mirror follow its source.
public struct TopicPlan: Sendable {
    /// One for each topic, so that a refused one holds up no other.
    public private(set) var updates: [UpdateMirrorRequest] = []
    public var problems: [String] = []
    public var notes: [String] = []
    let view: MirrorView

    /// The settings that decide which records a topic keeps and accepts. They follow even where the source's
    /// topic has them from its brokers.
    private static let essentialSettings = [
        "cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms",
        "max.compaction.lag.ms", "max.message.bytes", "message.timestamp.type",
        "message.timestamp.before.max.ms", "message.timestamp.after.max.ms", "compression.type",
    ]
    /// Settings about replicas, durability and tiering are missing here: each cluster has its own.
    private static let commonSettings =
        essentialSettings + [
            "segment.bytes", "segment.ms", "segment.jitter.ms", "segment.index.bytes", "index.interval.bytes",
            "min.cleanable.dirty.ratio", "compression.gzip.level",
            "compression.lz4.level",
            "compression.zstd.level", "errors.deadletterqueue.group.enable",
        ]
    /// A new topic gets these if the source does not tell its own. The copy's log start still follows.
    private static let keepingSettings = [
        ("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1"),
    ]
    /// Notes with this prefix are also logged, and shown by a promotion.
    public static let warningPrefix = "warning: "
    /// `configSource` of a value that is set for the topic.
    private static let topicSource: Int8 = 1
    private static let groupSource: Int8 = 8

    public init(_ view: MirrorView) { self.view = view }

    static func conflict(_ names: [String], _ metadata: MetadataImage) -> String {
        if names.allSatisfy(metadata.topics.isDeleted) {
            return "this cluster keeps the deleted \(shortList(names, limit: 5)); use --exclude-topic, "
                + "or dmq topic purge"
        }
        return "this cluster has \(shortList(names, limit: 5)) already; use --exclude-topic, or delete them"
    }

    /// The names of the settings that a topic gets from its source.
    public static func followedSettings(of topic: String, _ view: MirrorView) -> [String] {
        if topic == SchemaTopic.name { return commonSettings + MirroredSchemas.topicSettings }
        return view[SchemaTopic.name] == nil
            ? commonSettings : commonSettings + MirroredSchemas.validationSettings
    }

    /// The topics whose settings the plan needs: those that follow, and new ones.
    public static func topics(of view: MirrorView, _ source: SourceView) -> [String] {
        let own = view.topics.filter {
            $0.stage.follows && source.topics[$0.name]?.replaces($0.state.sourceID) == false
        }
        var wanted = NameSet(view.mirror.selection(in: source))
        if view.mirror.schemas == .takenAlong, source.topics[SchemaTopic.name] != nil {
            wanted.insert(SchemaTopic.name)
        }
        return wanted.subtracting(view.topics.map(\.name)).union(own.map(\.name)).sorted()
    }

    /// Schemas that no pattern chooses must not hold up a promotion, so their obstacles are only warnings.
    /// - Parameter code: the source's answer to the question for the settings of `_schemas`.
    private mutating func leavesSchemas(_ code: ErrorCode?, _ source: SourceView, _ metadata: MetadataImage)
        -> Bool
    {
        let denial =
            code == .topicAuthorizationFailed || source.deniesSchemas ? MirroredSchemas.denial : nil
        guard view.mirror.schemas == .takenAlong,
            let reason = MirroredSchemas.obstacle(in: metadata) ?? denial
        else { return false }
        notes.append(MirroredSchemas.warning(reason))
        return true
    }

    /// - Parameters:
    ///   - settings: nil if the source has no DescribeConfigs.
    ///   - defaults: the value of a setting for topics of this cluster that do not set it.
    public mutating func addTopics(
        _ source: SourceView, _ settings: DescribeConfigsResponse?, _ metadata: MetadataImage,
        now: Timestamp, defaults: (String) -> String?
    ) {
        if settings == nil {
            notes.append("the source does not tell settings; topics keep all records that it has")
        }
        let ofTopics = settings?.results.filter {
            $0.resourceType != ConfigurationResourceType.group.rawValue
        }
        let results = NameDictionary((ofTopics ?? []).map { ($0.resourceName, $0) }) { first, _ in
            first
        }
        var (taken, unread): ([String], [String]) = ([], [])
        for name in Self.topics(of: view, source) {
            guard let original = source.topics[name], original.partitionCount > 0 else { continue }
            let own = view[name]
            if own == nil, name == SchemaTopic.name, leavesSchemas(results[name]?.errorCode, source, metadata)
            {
                continue
            }
            if own == nil, metadata.topics[name] != nil {
                taken.append(name)
                continue
            }
            var change = own?.change() ?? UpdateMirrorRequest.Topic(name: name)
            if let result = results[name], result.errorCode == .none {
                // A stopped copy may have the only intact records, which a shorter retention would delete.
                if own?.withoutStops.isEmpty != false {
                    change.settings = differences(
                        result, metadata.configurations[.topic(name)], defaults)
                }
            } else if settings != nil {
                // With this cluster's retention, a new topic might delete what the source keeps.
                unread.append("\(name) (\(results[name]?.errorCode.name ?? "no answer"))")
                if own == nil { continue }
            }
            if own == nil {
                change.join(
                    view.mirror.name, stage: view.mirror.phase == .promoting ? .draining : .following,
                    sourceID: original.id)
                change.set(.since, "\(now)")
                let told = (results[name]?.configs ?? []).filter { $0.value != nil }.map(\.name)
                change.settings += Self.keepingSettings.filter { !told.contains($0.0) }.map {
                    .init(name: $0, value: $1)
                }
            }
            change.partitionCount = Int32(clamping: original.partitionCount)
            // The settings may be refused, and must not hold up new partitions.
            if original.partitionCount > own?.numbers.count ?? .max { change.settings = [] }
            if original.partitionCount > own?.numbers.count ?? 0 || !change.settings.isEmpty {
                updates.append(view.update([change]))
            }
        }
        if let conflict = view.mirror.schemaConflict(with: source, metadata) {
            holdNewTopics(because: conflict)
        }
        if !taken.isEmpty { problems.append(Self.conflict(taken, metadata)) }
        if !unread.isEmpty {
            problems.append("the source does not tell the settings of \(shortList(unread, limit: 5))")
        }
        if view.topics.isEmpty, updates.isEmpty, problems.isEmpty {
            notes.append("no topic of the source matches")
        }
    }

    private func differences(
        _ result: DescribeConfigsResponse.DescribeConfigsResult, _ present: [String: String],
        _ defaults: (String) -> String?
    ) -> [UpdateMirrorRequest.Setting] {
        var changes: [UpdateMirrorRequest.Setting] = []
        let followed = Self.followedSettings(of: result.resourceName, view)
        for setting in result.configs where followed.contains(setting.name) && setting.value != nil {
            let isNeeded =
                setting.configSource == Self.topicSource
                || (Self.essentialSettings.contains(setting.name) && setting.value != defaults(setting.name))
            let wanted = isNeeded ? setting.value : nil
            if wanted != present[setting.name] { changes.append(.init(name: setting.name, value: wanted)) }
        }
        return changes
    }

    /// Reports a problem, and drops the updates that would create topics.
    public mutating func holdNewTopics(because problem: String) {
        problems.append(problem)
        updates.removeAll { [view] in $0.topics.contains { view[$0.name] == nil } }
    }

    /// Adds the changes to the settings of share groups and streams groups.
    /// - Parameters:
    ///   - known: the names of the settings that this cluster has.
    ///   - refusal: why this cluster does not accept a setting with a value; nil if it does.
    public mutating func addGroupSettings(
        _ settings: DescribeConfigsResponse, known: [String], _ metadata: MetadataImage,
        refusal: (String, String) -> String?
    ) {
        var (unread, foreign): ([String], [String]) = ([], [])
        for result in settings.results where result.resourceType == ConfigurationResourceType.group.rawValue {
            let name = result.resourceName
            if result.errorCode != .none {
                unread.append("\(name) (\(result.errorCode.name))")
                continue
            }
            let present = metadata.configurations[ConfigurationResource(.group, name)]
            var change = UpdateMirrorRequest.Group(
                name: name, author: DeadLetterAuthorField.text(in: result.unknownTaggedFields))
            for setting in result.configs where known.contains(setting.name) {
                let wanted = setting.configSource == Self.groupSource ? setting.value : nil
                if wanted == present[setting.name] { continue }
                if let reason = wanted.flatMap({ refusal(setting.name, $0) }) {
                    problems.append("group \(name): \(reason)")
                } else {
                    change.settings.append(.init(name: setting.name, value: wanted))
                }
            }
            if !add(change, hasSettings: !present.isEmpty, metadata) { foreign.append(name) }
        }
        for (names, text) in [
            (unread, "need DescribeConfigs at the source for their settings to follow"),
            (foreign, "have other settings in this cluster, and keep them"),
        ] where !names.isEmpty {
            notes.append("\(Self.warningPrefix)groups \(text): \(shortList(names, limit: 5))")
        }
    }

    /// - Returns: false if the settings belong to a group of this cluster with the same name.
    private mutating func add(
        _ change: UpdateMirrorRequest.Group, hasSettings: Bool, _ metadata: MetadataImage
    ) -> Bool {
        var update = view.update([])
        // After a reversal, the settings here are the originals of those at the source.
        let mayChange =
            !hasSettings || view.mirror[.generation] != nil
            || MirroredGroup.isOwned(change.name, by: update.name, in: metadata)
        let isEqual =
            change.settings.isEmpty
            && change.author.map(DeadLetterAuthor.init) == DeadLetterAuthor(group: change.name, in: metadata)
        update.groups = [change]
        if mayChange && !isEqual { updates.append(update) }
        return mayChange || isEqual
    }

    /// The mirror's topics, with those that the plan creates.
    public var topicNames: [String] {
        NameSet(view.topics.map(\.name) + updates.flatMap(\.topics).map(\.name)).sorted()
    }

    /// Adds the changes of ACLs. They come first, so that a new topic is never without its rules.
    public mutating func addRules(
        _ rules: DescribeACLsResponse, _ source: SourceView, _ metadata: MetadataImage
    ) {
        let new = updates.flatMap(\.topics).map(\.name)
        guard var update = RulePlan(view, adding: new, metadata).update(rules) else { return }
        if !update.removedRules.isEmpty, let doubt = doubt(about: rules, source) {
            problems.append(
                "\(doubt), so the copied ACLs stay; if they are revoked, remove them here with dmq acl remove"
            )
            update.removedRules = []
            if update.addedRules.isEmpty { return }
        }
        updates.insert(update, at: 0)
    }

    /// Whether the source has ACLs for this mirror that this cluster lacks.
    public func lacksRules(_ rules: DescribeACLsResponse, _ metadata: MetadataImage) -> Bool {
        let new = updates.flatMap(\.topics).map(\.name)
        return RulePlan(view, adding: new, metadata).update(rules)?.addedRules.isEmpty == false
    }

    /// Why ACLs that the source lacks may be lost rather than revoked.
    private func doubt(about rules: DescribeACLsResponse, _ source: SourceView) -> String? {
        let following = view.topics.filter(\.stage.follows)
        if !following.isEmpty,
            following.allSatisfy({ source.topics[$0.name]?.replaces($0.state.sourceID) ?? true })
        {
            return "the source has none of the copied topics any more"
        }
        // With an offset, `RollbackWatch` can tell the removal of the last entry from a loss.
        let isDated = MetadataOffsetField.read(rules.unknownTaggedFields) != nil
        return rules.resources.isEmpty && !isDated ? "the source has no ACLs at all" : nil
    }
}
