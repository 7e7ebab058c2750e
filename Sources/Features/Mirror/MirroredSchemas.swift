public import ClusterMetadata
internal import RecordFormat

/// What a mirror does with `_schemas`.
public enum MirroredSchemas: Sendable {
    /// Its patterns choose the topic like any other.
    case chosen
    /// It copies the topic beside the chosen ones, unless this cluster has its own. The name is not reserved,
    /// or neither of two clusters that mirror each other could register its first schema.
    case takenAlong
    case leftOut

    /// The registry's topic must be as safe in a copy, and be its own after a promotion.
    static let topicSettings = [
        SchemaTopic.writerSetting, "dmq.ack.durability", "unclean.leader.election.enable",
    ]
    /// These follow only with the schemas. Without them, a promoted topic would refuse all records.
    static let validationSettings = [
        "confluent.key.schema.validation", "confluent.value.schema.validation",
        "confluent.key.subject.name.strategy", "confluent.value.subject.name.strategy",
        "dmq.schema.validation.checks", "dmq.schema.validation.action",
    ]

    static let denial = "the mirror lacks permissions on \(SchemaTopic.name)"

    /// The note for schemas that a mirror does not copy.
    public static func warning(_ reason: String) -> String {
        "\(TopicPlan.warningPrefix)the schemas stay behind, because \(reason)"
    }

    /// Why a mirror cannot begin to take the schemas along; nil if it can.
    static func obstacle(in metadata: MetadataImage) -> String? {
        let name = SchemaTopic.name
        let topic = metadata.topics[name]
        if topic.map({ metadata.mirrors.isReadOnly($0.id) }) ?? metadata.mirrors.reserves(name) {
            return "another mirror copies \(name)"
        }
        return topic == nil ? nil : "the target has its own \(name)"
    }
}

extension MirrorImage {
    /// Why this cluster's registry would decode copied records with other schemas; nil if it would not, or if
    /// the operator has left `_schemas` out.
    func schemaConflict(with source: SourceView, _ metadata: MetadataImage) -> String? {
        let name = SchemaTopic.name
        // After a reversal one registry is a copy of the other, and has skipped its IDs.
        guard schemas == .takenAlong, self[.generation] == nil, let original = source.topics[name],
            let own = metadata.topics[name]
        else { return nil }
        if let copy = metadata.mirrors.topics[own.id],
            copy.mirror == self.name || copy.sourceID == original.id
        {
            return nil
        }
        return
            "both clusters have their own schemas, so the IDs in copied records would mean other ones here; "
            + "if the topics have no such IDs, or their consumers use the source's registry, add "
            + "--exclude-topic \(name)"
    }

    /// The topics that a new mirror would copy now, and what an operator has to know about its schemas.
    public func preview(of source: SourceView, _ metadata: MetadataImage) -> (
        topics: [String], notes: [String]
    ) {
        let (name, chosen) = (SchemaTopic.name, selection(in: source))
        let exists = source.topics[name] != nil
        let copying = "note: the schemas follow, and the target's registry is read-only until the promotion"
        switch schemas {
        case .chosen: return (chosen, exists ? [copying] : [])
        case .leftOut: return (chosen, exists ? [MirroredSchemas.warning("\(name) is left out")] : [])
        case .takenAlong:
            if let obstacle = MirroredSchemas.obstacle(in: metadata) {
                return (chosen, [MirroredSchemas.warning(obstacle)])
            }
            if source.deniesSchemas { return (chosen, [MirroredSchemas.warning(MirroredSchemas.denial)]) }
            if exists { return (chosen + [name], [copying]) }
            return (
                chosen, ["note: schemas follow once the source has a topic \(name) that the mirror may read"]
            )
        }
    }
}
