internal import Base
public import ClusterMetadata
internal import ClusterRules
public import KafkaProtocol
internal import RecordFormat

/// Checks an operator's request, and turns it into an update for the controller.
public struct MirrorOrder: Sendable {
    public let operation: MirrorOperation
    public let request: ManageMirrorRequest

    /// The values that operators set and see, besides the client properties.
    public static let optionKeys: [MirrorImage.Key] = [
        .source, .sourceClusterID, .topics, .excludedTopics, .groups, .excludedGroups, .acls, .throttle,
        .generation, .schemas,
    ]
    /// Each mirror has connections from every lane to every broker of its source.
    private static let mirrorLimit = 64
    private static let nameByteLimit = 100
    /// More than all options and client properties together.
    private static let optionLimit = 100

    public init(_ request: ManageMirrorRequest) throws(MirrorFailure) {
        guard let operation = MirrorOperation(rawValue: request.operation) else {
            throw MirrorFailure("there is no operation \(request.operation)")
        }
        let isPlain = request.name.allSatisfy {
            $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0))
        }
        guard isPlain, request.name.utf8.count <= Self.nameByteLimit,
            !request.name.isEmpty || operation == .describe
        else {
            throw MirrorFailure(
                "the name of a mirror has 1 to \(Self.nameByteLimit) letters, digits, '.', '_' or '-'")
        }
        if operation == .alter, request.options.isEmpty { throw MirrorFailure("name an option to change") }
        self.operation = operation
        self.request = request
    }

    /// The refusal of a name that no mirror has.
    public var unknownMirror: MirrorFailure {
        MirrorFailure(
            "there is no mirror \(request.name); dmq mirror list shows the mirrors", code: .resourceNotFound)
    }

    /// Whether the request says how to reach the source, which is then tried first.
    public var namesSource: Bool {
        if operation == .create || operation == .adopt { return true }
        return operation == .alter
            && request.options.contains {
                $0.name == MirrorImage.Key.source.rawValue || $0.name.hasPrefix(MirrorImage.clientPrefix)
            }
    }

    /// The mirror with the options of the request.
    public func definition(_ metadata: MetadataImage) throws(MirrorFailure) -> MirrorImage {
        var mirror = MirrorImage(name: request.name)
        if operation == .alter {
            guard let known = metadata.mirrors[request.name] else { throw unknownMirror }
            // Stored credentials must not be sent to another address, or with weaker protection.
            let dropsCredentials = namesSource
            mirror.values = known.values.filter {
                !dropsCredentials || !$0.key.hasPrefix(MirrorImage.clientPrefix)
            }
        }
        guard request.options.count <= Self.optionLimit else {
            throw MirrorFailure("there are too many options")
        }
        for option in request.options {
            guard
                option.name.hasPrefix(MirrorImage.clientPrefix)
                    || Self.optionKeys.contains(where: { $0.rawValue == option.name })
            else { throw MirrorFailure("a mirror has no option \(option.name)") }
            let key = MirrorImage.Key(rawValue: option.name)
            if operation != .adopt, key == .sourceClusterID || key == .generation {
                throw MirrorFailure("\(option.name) is set by the broker")
            }
            mirror.values[option.name] = option.value
        }
        if mirror.list(.source).isEmpty || mirror.list(.topics).isEmpty {
            throw MirrorFailure("a mirror needs a source, and a pattern of topics")
        }
        if mirror[.throttle] != nil, mirror.number(.throttle) ?? 0 <= 0 {
            throw MirrorFailure("the throttle must be a positive number of bytes per second")
        }
        return mirror
    }

    /// - Parameter source: its present state, if `namesSource`.
    /// - Returns: nil if the request has been carried out already.
    public func update(
        _ metadata: MetadataImage, _ reports: MirrorReports, source: SourceView?
    ) throws(MirrorFailure) -> UpdateMirrorRequest? {
        let known = MirrorView(request.name, in: metadata)
        if operation != .alter, let source { return try create(known, metadata, reports, source) }
        guard let view = known else { throw unknownMirror }
        switch operation {
        case .describe, .create, .adopt: return nil
        case .alter: return Self.replace(view.mirror, with: try definition(metadata))
        case .pause: return try follow(view, .paused)
        case .resume: return try follow(view, .following)
        case .delete: return try delete(view)
        case .promote, .failOver: return try promote(view)
        case .cut: return try cut(view, reports)
        }
    }

    private static func replace(_ old: MirrorImage?, with new: MirrorImage) -> UpdateMirrorRequest {
        var update = UpdateMirrorRequest(name: new.name, revision: old?.revision ?? -1)
        let before = old?.values ?? [:]
        for key in Set(before.keys).union(new.values.keys).sorted() where before[key] != new.values[key] {
            update.values.append(.init(name: key, value: new.values[key]))
        }
        return update
    }

    private func create(
        _ known: MirrorView?, _ metadata: MetadataImage, _ reports: MirrorReports, _ source: SourceView
    ) throws(MirrorFailure) -> UpdateMirrorRequest? {
        if let problem = reports.releaseProblem { throw MirrorFailure(problem) }
        var mirror = try definition(metadata)
        mirror.values[MirrorImage.Key.sourceClusterID.rawValue] = source.clusterID
        if let known {
            // A reversal that is run again may name other brokers.
            let keys = operation == .adopt ? [.sourceClusterID, .generation] : Self.optionKeys
            // The same command of an earlier release has not set `schemas`.
            let isSame = keys.allSatisfy { $0 == .schemas || known.mirror[$0] == mirror[$0] }
            let hasSameLogin = operation == .adopt || known.mirror.clientProperties == mirror.clientProperties
            if isSame, hasSameLogin, known.mirror.phase != .ended { return nil }
            let isLater = (mirror.number(.generation) ?? 0) > (known.mirror.number(.generation) ?? 0)
            guard operation == .adopt, known.state == .promoted, isLater else {
                throw MirrorFailure(
                    "mirror \(mirror.name) exists already, and is \(known.state.rawValue)",
                    code: .duplicateResource)
            }
        } else if metadata.mirrors.sorted.count >= Self.mirrorLimit {
            throw MirrorFailure("a cluster can have \(Self.mirrorLimit) mirrors", code: .policyViolation)
        }
        var update = Self.replace(known?.mirror, with: mirror)
        if operation == .adopt {
            for topic in request.topics {
                update.topics.append(try adopt(topic.name, by: mirror, metadata, source))
            }
            return update
        }
        let taken = mirror.selection(in: source).filter { metadata.topics[$0] != nil }
        guard taken.isEmpty else { throw MirrorFailure(TopicPlan.conflict(taken, metadata)) }
        if let conflict = mirror.schemaConflict(with: source, metadata) { throw MirrorFailure(conflict) }
        return update
    }

    private func adopt(
        _ name: String, by mirror: MirrorImage, _ metadata: MetadataImage, _ source: SourceView
    ) throws(MirrorFailure)
        -> UpdateMirrorRequest.Topic
    {
        guard let topic = metadata.topics[visible: name], let original = source.topics[name],
            original.error == .none
        else {
            throw MirrorFailure("topic \(name) must exist in both clusters")
        }
        if metadata.mirrors.isReadOnly(topic.id) { throw MirrorFailure("topic \(name) is mirrored already") }
        guard original.partitionCount >= topic.partitions.count else {
            throw MirrorFailure("topic \(name) has more partitions than at the new source; add them there")
        }
        var change = UpdateMirrorRequest.Topic(name: name, topicID: topic.id)
        if let state = metadata.mirrors.topics[topic.id] {
            // The mirror that would tell this may be deleted.
            if state.sourceID == original.id, let last = state.generation,
                last >= mirror.number(.generation) ?? 0
            {
                throw MirrorFailure(
                    "topic \(name) was promoted here after this reversal, and has the newer records")
            }
            change.values = MirrorView.Topic(image: topic, state: state).withoutStops
        }
        change.join(request.name, stage: .fenced, sourceID: original.id)
        return change
    }

    private func follow(_ view: MirrorView, _ phase: MirrorImage.Phase) throws(MirrorFailure)
        -> UpdateMirrorRequest
    {
        if view.mirror.phase == .ended {
            throw MirrorFailure("mirror \(request.name) is promoted; dmq mirror reverse copies the other way")
        }
        var changes: [UpdateMirrorRequest.Topic] = []
        for topic in view.topics where topic.stage.follows {
            var change = topic.change(to: topic.stage == .draining ? .following : nil)
            if phase == .following { change.values += topic.withoutStops }
            if !change.values.isEmpty { changes.append(change) }
        }
        var update = view.update(changes, phase: phase)
        if phase == .following, view.mirror.number(.sourceOffset) == RollbackWatch.rolledBack {
            update.values.append(.init(name: MirrorImage.Key.sourceOffset.rawValue, value: nil))
        }
        return update
    }

    private func delete(_ view: MirrorView) throws(MirrorFailure) -> UpdateMirrorRequest {
        let open = view.topics.filter { $0.stage != .promoted }.map(\.name)
        guard open.isEmpty else {
            throw MirrorFailure(
                "the mirror still has \(shortList(open, limit: 3)); promote it first, or add --failover")
        }
        var update = view.update(view.topics.map { $0.change() })
        for index in update.topics.indices { update.topics[index].set(.mirror, nil) }
        update.removesMirror = true
        return update
    }

    private func named(in view: MirrorView) throws(MirrorFailure) -> [MirrorView.Topic] {
        var found: [MirrorView.Topic] = []
        for asked in request.topics {
            guard let topic = view[asked.name] else {
                throw MirrorFailure("mirror \(request.name) has no topic \(asked.name)")
            }
            found.append(topic)
        }
        return found
    }

    private func promote(_ view: MirrorView) throws(MirrorFailure) -> UpdateMirrorRequest? {
        let isWhole = request.topics.isEmpty
        let topics = isWhole ? view.topics : try named(in: view)
        if view.mirror.phase == .ended { return nil }
        if let topic = topics.first(where: {
            $0.stage == .cutting || ($0.stage == .fenced && operation == .promote)
        }) {
            throw MirrorFailure("topic \(topic.name) does not follow yet; let dmq mirror reverse end first")
        }
        if operation == .failOver {
            var changes = topics.filter(\.stage.follows).map { $0.change(to: .stopping) }
            // Nothing was copied into these, and their transactions still have their coordinators.
            for topic in topics where topic.stage == .fenced {
                changes.append(topic.change(to: .promoted))
                changes[changes.count - 1].set(.mirror, nil)
            }
            return view.update(changes, phase: isWhole ? .ended : nil)
        }
        if view.mirror.phase == .paused {
            throw MirrorFailure("mirror \(request.name) is paused; resume it first")
        }
        if let topic = topics.first(where: { $0.stage.follows && !$0.withoutStops.isEmpty }) {
            throw MirrorFailure(
                "topic \(topic.name) has stopped and differs from the source; only failover ends its copy")
        }
        let open = topics.filter { $0.stage == .following }
        return view.update(open.map { $0.change(to: .draining) }, phase: isWhole ? .promoting : nil)
    }

    private func cut(_ view: MirrorView, _ reports: MirrorReports) throws(MirrorFailure)
        -> UpdateMirrorRequest?
    {
        var changes: [UpdateMirrorRequest.Topic] = []
        for (topic, asked) in zip(try named(in: view), request.topics) where topic.stage == .fenced {
            let ends = topic.numbers.compactMap { reports.settled(topic, $0)?.highWatermark.rawValue }
            guard ends.count == topic.numbers.count, ends == asked.endOffsets else {
                throw MirrorFailure(
                    "the leaders of \(topic.name) do not confirm the ends that were saved; try again")
            }
            guard asked.cutOffsets.count == ends.count, asked.cutOffsets.allSatisfy({ $0 >= 0 }) else {
                throw MirrorFailure("each partition of \(topic.name) needs an offset to end at")
            }
            var change = topic.change(to: .cutting)
            change.beginsLeaderEpoch = true
            change.set(.generation, view.mirror[.generation])
            for (number, offset) in zip(topic.numbers, asked.cutOffsets) {
                change.values.append(
                    .init(name: MirroredTopic.endKey(number), value: MirrorEnd(Offset(offset)).text))
            }
            changes.append(change)
        }
        return changes.isEmpty ? nil : view.update(changes)
    }
}
