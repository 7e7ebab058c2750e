internal import RecordFormat

extension MetadataDelta {
    /// Computes what changed between two states of the cluster metadata. A node needs this after it has
    /// loaded a snapshot, because it has not seen the records that led from `before` to `after`.
    public init(from before: MetadataImage, to after: MetadataImage) {
        self.init()
        for topic in before.topics.all where after.topics[topic.id] == nil { noteDeleted(topic) }
        for topic in after.topics.all {
            let known = before.topics[topic.id]
            if known == nil { noteCreated(topic.id) }
            if before.topics.gracePeriods[topic.id] != after.topics.gracePeriods[topic.id] {
                noteGracePeriod(of: topic)
            }
            for number in topic.partitions.indices {
                let partition = known.flatMap { number < $0.partitions.count ? $0.partitions[number] : nil }
                if partition != topic.partitions[number] {
                    noteChanged(topic.id, Int32(number), isNew: partition == nil)
                }
            }
        }
        let resources = Set(before.configurations.resources).union(after.configurations.resources)
        for resource in resources where before.configurations[resource] != after.configurations[resource] {
            // Do not list the settings of a deleted topic as changed: the delta already lists the deletion.
            if resource.type == .topic, after.topics[resource.name] == nil { continue }
            noteConfiguration(resource)
        }
        let entities = Set(before.clientQuotas.all.map(\.key)).union(after.clientQuotas.all.map(\.key))
        for entity in entities where before.clientQuotas[entity] != after.clientQuotas[entity] {
            noteQuota(entity)
        }
        let brokers = Set(before.brokers.sorted.map(\.id)).union(after.brokers.sorted.map(\.id))
        changedBrokers = brokers.filter { before.brokers[$0] != after.brokers[$0] }
        let features = Set(before.features.keys).union(after.features.keys)
        changedFeatures = features.filter { before.features[$0] != after.features[$0] }
        let logs = Set(before.remoteLogs.logs.keys).union(after.remoteLogs.logs.keys)
        remoteLogs = logs.filter { before.remoteLogs.logs[$0] != after.remoteLogs.logs[$0] }
        changesProducerIDs = before.nextProducerID != after.nextProducerID
        changesCredentials = before.credentials != after.credentials
        if changesCredentials {
            removedUsers = NameSet(before.credentials.userNames.filter { !after.credentials.hasUser($0) })
        }
        changesAccessControl = before.accessControl != after.accessControl
        changesMirrors = before.mirrors != after.mirrors
        for (id, state) in after.mirrors.topics where before.mirrors.topics[id] != state {
            if let topic = after.topics[id] { noteConfiguration(.topic(topic.name)) }
        }
        changesBalancer = before.balancer != after.balancer
        coordination = CoordinationDelta(from: before.coordination, to: after.coordination)
    }
}
