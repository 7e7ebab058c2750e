internal import Base
public import ClusterMetadata
internal import KafkaProtocol
public import RecordFormat

/// Brings deleted topics back. Each topic succeeds or fails independently.
public struct UndeleteTopics: ControllerCommand {
    public let names: [String]
    public let validateOnly: Bool

    public init(_ names: [String], validateOnly: Bool = false) {
        (self.names, self.validateOnly) = (names, validateOnly)
    }

    /// The outcomes are in the order of the names; nil is a success.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<[CommandRefusal?]> {
        try context.checkCount(names.count)
        var records: [MetadataRecord] = []
        let outcomes = names.map { name -> CommandRefusal? in
            guard let id = image.topics.id(named: name) else {
                return CommandRefusal(
                    .unknownTopicOrPartition,
                    "no deleted topic \(TopicName.quoted(name)) is kept: it had no dmq.delete.grace.ms, that "
                        + "time has passed, it was purged, or a disk has needed its space")
            }
            guard image.topics.isDeleted(name) else {
                return CommandRefusal(
                    .policyViolation,
                    "topic \(name) is not deleted, and no earlier topic of this name is kept")
            }
            records.append(GracePeriod.record(nil, of: id))
            return nil
        }
        return Decision(outcomes, records: validateOnly ? [] : records)
    }

    /// Brings all deleted topics back when a broker goes to or comes from a release without grace periods.
    /// That release serves them, so they may have new records, which must not expire with the old mark.
    /// - Returns: one record for each deleted topic, which removes or renews its mark.
    static func records(
        registering features: [String: ClosedRange<Int16>], epoch: Int64, _ image: MetadataImage
    )
        -> [MetadataRecord]
    {
        let latestEpoch = image.brokers.latestEpoch
        let allHide = features[GracePeriod.feature] != nil && image.brokers.firstWithoutGracePeriods == nil
        return image.topics.deleted.map { topic, period in
            var renewed = period
            renewed.brokerEpoch = epoch
            let staysHidden = allHide && period.brokerEpoch >= latestEpoch
            return GracePeriod.record(staysHidden ? renewed : nil, of: topic.id)
        }
    }
}

/// Removes deleted topics for good. Each topic succeeds or fails independently.
public struct PurgeTopics: ControllerCommand {
    public let ids: [TopicID]
    /// A topic whose grace period ends later stays. It may have been brought back and deleted again.
    public let endedBy: Timestamp

    public init(_ ids: [TopicID], endedBy: Timestamp = Timestamp(.max)) {
        (self.ids, self.endedBy) = (ids, endedBy)
    }

    /// The outcomes are in the order of the IDs; nil is a success.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<[CommandRefusal?]> {
        try context.checkCount(ids.count)
        var (removed, restored): (Set<TopicID>, Set<TopicID>) = ([], [])
        let latestEpoch = image.brokers.latestEpoch
        let outcomes = ids.map { id -> CommandRefusal? in
            guard let period = image.topics.gracePeriods[id] else {
                return CommandRefusal(.unknownTopicID, "no deleted topic with the ID \(id) is kept")
            }
            if endedBy < period.end {
                return CommandRefusal(.policyViolation, "the grace period has not ended")
            }
            if period.brokerEpoch < latestEpoch {
                restored.insert(id)
                return CommandRefusal(
                    .policyViolation,
                    "Kafka or an earlier release may have served the topic since its deletion, so it is back")
            }
            removed.insert(id)
            return nil
        }
        let marks = restored.sorted().map { GracePeriod.record(nil, of: $0) }
        return Decision(
            outcomes, records: marks + removed.sorted().map { .removeTopic(RemoveTopicRecord(topicID: $0)) })
    }
}
