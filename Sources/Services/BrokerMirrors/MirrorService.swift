internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import Mirror
internal import RecordFormat
internal import Replication

/// Copies topics from other clusters. Each lane copies the partitions that it leads, and the first lane of
/// one broker supervises the mirrors. Without a mirror it has no timer and no connection.
package final class MirrorService: LaneService {
    static var apis: [ServedAPI] { MirrorHandlers.served }

    static func metrics(of node: BrokerLanes) -> (any ServiceMetrics)? { MirrorMetrics(of: node) }

    private unowned let broker: BrokerLane
    private(set) var mirrors: NameDictionary<LaneMirror> = [:]
    private var supervisors: NameDictionary<MirrorSupervisor> = [:]
    /// By mirror, shared by the lanes.
    private let throttles: Locked<NameDictionary<ReplicationThrottle>>
    /// Kept until the metadata change.
    private var views: NameDictionary<MirrorView> = [:]
    private let repairs: SourceRepairs
    private var hasEnded = false

    init?(_ broker: BrokerLane) {
        self.broker = broker
        throttles =
            broker.index == 0 ? Locked([:]) : broker.siblings.first.service(MirrorService.self).throttles
        repairs = SourceRepairs(broker)
        broker.hooks.mirrors = repairs
    }

    func begin() { supervise() }

    /// A shorter interval applies at once.
    func settingsChanged() {
        for mirror in mirrors.values { mirror.readSourceMetadata() }
        if !supervisors.isEmpty { supervise() }
    }

    func end() {
        hasEnded = true
        repairs.end()
        for mirror in exchange(&mirrors, with: [:]).values { mirror.end() }
        for supervisor in exchange(&supervisors, with: [:]).values { supervisor.end() }
    }

    func metadataChanged(_ delta: MetadataDelta) {
        views = [:]
        if delta.changesMirrors {
            let image = broker.core.metadata.mirrors
            for (name, mirror) in mirrors {
                guard let definition = image[name] else { continue }
                mirror.takeDefinition(definition)
                mirror.throttle.setRate(definition.bytesPerSecond)
            }
            if broker.index == 0 { throttles.withLock { $0 = $0.filter { image[$0.key] != nil } } }
        }
        if delta.changesMirrors || !delta.changedBrokers.isEmpty { supervise() }
    }

    func roleChanged(_ change: RoleChange) {
        let image = broker.core.metadata.mirrors
        if hasEnded || (image.topics.isEmpty && mirrors.isEmpty) { return }
        var owner: LaneMirror?
        if let leader = try? broker.core.replicas.leader(of: change.partition),
            let topic = image.topics[leader.topicID]
        {
            if topic.stage != .promoted {
                owner = topic.mirror.flatMap { image[$0] }.map(laneMirror)
                owner?.lead(leader, of: topic)
            } else if let end = topic.end(of: change.partition.partition) {
                // At each election, because followers and recovery rebuild the state from all batches.
                leader.log.forgetProducers(below: image.sharedProducerIDEnd ?? 0, before: end.offset)
            }
        }
        for (name, mirror) in mirrors where mirror !== owner {
            mirror.remove(change.partition)
            if mirror.partitions.isEmpty { mirrors.removeValue(forKey: name)?.end() }
        }
    }

    private func laneMirror(_ definition: MirrorImage) -> LaneMirror {
        if let known = mirrors[definition.name] { return known }
        let throttle = throttles.withLock { all in
            let throttle = all[definition.name] ?? ReplicationThrottle()
            all[definition.name] = throttle
            return throttle
        }
        throttle.setRate(definition.bytesPerSecond)
        let mirror = LaneMirror(definition, throttle: throttle, broker)
        mirrors[definition.name] = mirror
        return mirror
    }

    /// The healthy broker with the lowest ID supervises. Two may do so for a moment; see `UpdateMirror`.
    private func supervise() {
        let metadata = broker.core.metadata
        let all = metadata.mirrors.sorted
        guard broker.index == 0, !hasEnded, !all.isEmpty || !supervisors.isEmpty else { return }
        let active = metadata.brokers.sorted.filter(\.isActive)
        let chosen = active.first { $0.standing.entries.isEmpty } ?? active.first
        var former = exchange(&supervisors, with: [:])
        for mirror in all where chosen?.id == broker.core.nodeID {
            if mirror.phase == .ended, MirrorView(mirror.name, in: metadata)?.state == .promoted { continue }
            let supervisor = former.removeValue(forKey: mirror.name) ?? MirrorSupervisor(mirror.name, broker)
            supervisors[mirror.name] = supervisor
            supervisor.takeDefinition(mirror)
        }
        for supervisor in former.values { supervisor.end() }
    }

    /// Nil if there is no such mirror.
    func view(_ name: String) -> MirrorView? {
        if let known = views[name] { return known }
        views[name] = MirrorView(name, in: broker.core.metadata)
        return views[name]
    }

    /// This lane's part of the broker's report.
    func report(_ name: String) -> MirrorProgressResponse {
        var report = supervisors[name]?.report() ?? MirrorProgressResponse()
        report.revision = broker.core.metadata.mirrors[name]?.revision ?? -1
        report.topics = mirrors[name]?.reports() ?? []
        return report
    }
}

extension MirrorImage {
    fileprivate var bytesPerSecond: Int64 { max(number(.throttle) ?? .max, 1) }
}
