public import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat

/// Changes what the balancer remembers across a change of controller.
public enum SteerBalancer: ControllerCommand {
    /// Balances now, until nothing is left to move. Ends a pause.
    case start(BalancerImage.Run)
    case pause
    case resume
    /// Pauses, ends a run, and reverts the balancer's copies where that is safe.
    case cancel
    case drain(Int32, replacement: Int32?)
    case endDrain(Int32)
    /// Lets the balancer move the partitions of these topics that were placed by hand; nil: of all topics,
    /// and it may fill the brokers that were emptied by hand.
    case release([String]?)
    /// From the balancer itself: the brokers that it is filling, and the run that it has completed, if any.
    case progress(filling: Set<Int32>, completed: BalancerImage.Run?)

    /// The outcome is the number of partitions that were reverted or released.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Int> {
        let state = try state(after: image).records(since: image.balancer)
        var changes: [MetadataRecord] = []
        switch self {
        case .cancel: changes = try RevertMoves(nil).decide(image, &context).records
        case .release(let names): changes = try Self.releases(names, image)
        default: break
        }
        return Decision(changes.count, records: state + changes, isAtomic: changes.isEmpty)
    }

    /// What the balancer would remember after this command.
    /// - Throws: if the command would be refused.
    public func state(after image: MetadataImage) throws(CommandRefusal) -> BalancerImage {
        var state = image.balancer
        switch self {
        case .start(let run): (state.run, state.isPaused) = (run, false)
        case .pause: state.isPaused = true
        case .resume: state.isPaused = false
        case .cancel: (state.run, state.isPaused) = (nil, true)
        case .drain(let id, let replacement):
            try Self.checkDrain(id, replacement, image)
            state.drains[id] = BalancerImage.Drain(replacement: replacement)
        case .endDrain(let id):
            state.drains[id] = nil
            state.relieved.remove(id)
        case .release(let names): if names == nil { state.relieved = [] }
        case .progress(let filling, let completed):
            state.filling = filling
            if state.run == completed { state.run = nil }
        }
        // Stored drains may name brokers that have been unregistered since.
        return state.keeping { image.brokers[$0] != nil }
    }

    private static func checkDrain(
        _ id: Int32, _ replacement: Int32?, _ image: MetadataImage
    ) throws(CommandRefusal) {
        guard image.brokers[id] != nil else {
            throw CommandRefusal(
                .brokerIDNotRegistered,
                "broker \(id) is not registered; a start of the balancer restores any replicas that it had")
        }
        guard let replacement else { return }
        guard replacement != id else {
            throw CommandRefusal(.invalidRequest, "broker \(id) cannot replace itself")
        }
        guard let broker = image.brokers[replacement] else {
            throw CommandRefusal(
                .brokerIDNotRegistered, "broker \(replacement) is not registered; start it first")
        }
        if image.isCordoned(broker) {
            throw CommandRefusal(
                .ineligibleReplica, "broker \(replacement) is cordoned or drained: it takes no new replicas")
        }
    }

    private static func releases(
        _ names: [String]?, _ image: MetadataImage
    ) throws(CommandRefusal) -> [MetadataRecord] {
        if let unknown = names?.first(where: { image.topics.id(named: $0) == nil }) {
            throw CommandRefusal(.unknownTopicOrPartition, "there is no topic \(TopicName.quoted(unknown))")
        }
        let wanted = names.map { NameSet($0) }
        var records: [MetadataRecord] = []
        for topic in image.topics.sortedByName where wanted?.contains(topic.name) ?? true {
            for (number, partition) in topic.partitions.enumerated() where partition.placement.isByHand {
                var record = PartitionChangeRecord(partitionID: Int32(number), topicID: topic.id)
                var placement = partition.placement
                placement.isByHand = false
                record.unknownTaggedFields = [placement.field]
                records.append(.partitionChange(record))
            }
        }
        return records
    }
}
