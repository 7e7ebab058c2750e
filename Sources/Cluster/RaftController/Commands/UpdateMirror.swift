internal import Base
public import ClusterMetadata
public import KafkaProtocol
internal import RecordFormat

/// Changes a mirror together with its topics and ACLs, all or nothing. Brokers plan the changes; one that was
/// planned for an earlier revision of the mirror is refused, so two brokers cannot undo each other's steps.
public struct UpdateMirror: ControllerCommand {
    public let update: UpdateMirrorRequest

    public init(_ update: UpdateMirrorRequest) { self.update = update }

    private static let outdated = CommandRefusal(.invalidUpdateVersion, "the mirror has changed meanwhile")

    /// The outcome is the new revision.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Int64> {
        let mirror = image.mirrors[update.name] ?? MirrorImage(name: update.name)
        guard mirror.revision == update.revision else { throw Self.outdated }
        guard NameSet(update.topics.map(\.name)).count == update.topics.count else {
            throw CommandRefusal(.invalidRequest, "a topic is named twice")
        }
        if mirror.revision < 0, update.values.isEmpty {
            throw CommandRefusal(.invalidRequest, "a new mirror needs a definition")
        }
        var records = Self.separateProducerIDs(image, &context)
        for topic in update.topics {
            records += try Self.change(topic, image, &context)
            try context.checkCount(records.count)
        }
        for group in update.groups {
            records.append(MirroredGroup.record(group.name, mirror: update.name))
            records += DeadLetterAuthor.records(group.author.map(DeadLetterAuthor.init), group: group.name)
            records += try Self.alter(
                ConfigurationResource(.group, group.name), group.settings.map { ($0.name, $0.value) }, image,
                &context)
        }
        records += try changeRules(of: mirror, image, &context)
        let (owner, revision) = (MirrorsImage.Owner.mirror(update.name), context.nextOffset.rawValue)
        if update.removesMirror {
            records += mirror.values.keys.sorted().map { MirrorsImage.record(owner, $0, nil) }
        } else {
            records += update.values.map { MirrorsImage.record(owner, $0.name, $0.value) }
            records.append(MirrorsImage.record(owner, MirrorImage.Key.revision.rawValue, "\(revision)"))
        }
        try context.checkCount(records.count)
        return Decision(revision, records: records)
    }

    /// All clusters count producer IDs from 0, and copied batches keep theirs. With its first mirror a
    /// cluster therefore skips to a random range, below 2^53 so that the IDs stay exact in JSON.
    private static func separateProducerIDs(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) -> [MetadataRecord] {
        guard image.mirrors.sharedProducerIDEnd == nil else { return [] }
        let next = image.nextProducerID.rawValue
        let skipped = Int64(context.generator.next() >> 12) | (1 << 40)
        return [
            MirrorsImage.record(.cluster, MirrorsImage.sharedProducerIDsKey, "\(next)"),
            .producerIDs(
                ProducerIDsRecord(
                    brokerID: -1, brokerEpoch: -1,
                    nextProducerID: ProducerID(next.addingSaturated(skipped)))),
        ]
    }

    private static func change(
        _ change: UpdateMirrorRequest.Topic, _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> [MetadataRecord] {
        if change.topicID == .none { return try create(change, image, &context) }
        guard let topic = image.topics[change.topicID], topic.name == change.name else { throw outdated }
        var records = change.values.map { MirrorsImage.record(.topic(topic.id), $0.name, $0.value) }
        if Int(change.partitionCount) > topic.partitions.count {
            var command = CreatePartitions(topics: [
                .init(name: topic.name, partitionCount: change.partitionCount)
            ])
            command.isFromMirror = true
            let decision = try command.decide(image, &context)
            if let refusal = decision.outcome.first?.refusal { throw refusal }
            records += decision.records
        }
        if change.beginsLeaderEpoch {
            for (number, partition) in topic.partitions.enumerated() {
                var record = PartitionChangeRecord(partitionID: Int32(number), topicID: topic.id)
                record.leader = partition.leader
                records.append(.partitionChange(record))
            }
        }
        let values = change.settings.map { ($0.name, $0.value) }
        return try records + alter(.topic(topic.name), values, image, &context)
    }

    private static func alter(
        _ resource: ConfigurationResource, _ values: [(name: String, value: String?)], _ image: MetadataImage,
        _ context: inout DecisionContext
    ) throws(CommandRefusal) -> [MetadataRecord] {
        if values.isEmpty { return [] }
        let settings = values.map {
            IncrementalAlterConfigurations.Change(
                name: $0.name, operation: $0.value == nil ? .delete : .set, value: $0.value)
        }
        let decision = try IncrementalAlterConfigurations([.init(resource, settings)]).decide(
            image, &context)
        if let refusal = decision.outcome.first?.refusal { throw refusal }
        return decision.records
    }

    private static func create(
        _ change: UpdateMirrorRequest.Topic, _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> [MetadataRecord] {
        var topic = CreateTopics.NewTopic(name: change.name, partitionCount: change.partitionCount)
        for setting in change.settings { topic.configuration[setting.name] = setting.value }
        let decision = try CreateTopics(topics: [topic]).decide(image, &context)
        let id = try decision.outcome[0].result.get().id
        // These come first, so that the topic is never seen as writable.
        return change.values.map { MirrorsImage.record(.topic(id), $0.name, $0.value) } + decision.records
    }

    private func changeRules(
        of mirror: MirrorImage, _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> [MetadataRecord] {
        let entries = update.addedRules.map(\.record)
        let decision = try CreateAccessControlEntries(entries).decide(image, &context)
        for case let refusal? in decision.outcome { throw refusal }
        var records: [MetadataRecord] = []
        for case .accessControlEntry(var record) in decision.records {
            record.id = UniqueID(high: mirror.ruleMark, low: record.id.low)
            records.append(.accessControlEntry(record))
        }
        for id in Set(update.removedRules).sorted()
        where id.high == mirror.ruleMark && image.accessControl.contains(id) {
            records.append(.removeAccessControlEntry(RemoveAccessControlEntryRecord(id: id)))
        }
        return records
    }
}

extension MetadataImage {
    /// Refuses tiered storage for a topic that a mirror writes: the mirror may restart or truncate its logs,
    /// and uploaded segments would not follow.
    func checkMirrored(_ resource: ConfigurationResource, _ settings: [String: String]) throws(CommandRefusal)
    {
        guard resource.type == .topic, let id = topics.id(named: resource.name), mirrors.isReadOnly(id),
            TieringRules.isTiered(settings)
        else { return }
        throw CommandRefusal(
            .invalidConfig, "topic \(resource.name) is mirrored and cannot be tiered; promote it first")
    }
}
