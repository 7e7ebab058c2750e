internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import ClusterRules
internal import LogStorage
internal import ObjectStore
internal import Replication
internal import Settings
internal import SystemIO
internal import Transport

/// Replication through the bucket: the `RecordRelay` for topics with `dmq.replica.bucket.enable`.
/// docs/decisions/0084-racks.md has the design.
package final class BucketRelay: LaneService, RecordRelay {
    let breaker: RelayBreaker
    /// Nil without a bucket. The breaker then tells health about records that should have used one.
    let node: NodeRelay?
    private let core: LaneCore
    private let uploads: LaneUploads?
    private let downloads: LaneDownloads?
    private var limits: RelayLimits
    private var cleaningTimer: TimerID?
    /// The breaker has a lock, so it is not told about each batch that goes directly.
    private var nextBypassTime: UInt64 = 0

    private static let bypassMilliseconds: Int64 = 50

    static func openResource(_ configuration: BrokerConfiguration, logger: Logger) throws(BrokerStartError)
        -> (any Sendable)?
    {
        try RelayStore.open(configuration)
    }

    static func metrics(of node: BrokerLanes) -> (any ServiceMetrics)? {
        RelayMetrics(
            node.first.service(BucketRelay.self), now: node.first.core.lane.timeSource.monotonicNanoseconds())
    }

    init(_ broker: BrokerLane) {
        let core = broker.core
        let first = broker.index == 0 ? nil : broker.siblings.first.service(BucketRelay.self)
        let bucket = broker.siblings.resources.lazy.compactMap { $0 as? RelayStore }.first
        let lack = bucket == nil ? "\(BrokerSettings.replicaBucketURL.name) is not set" : nil
        let breaker = first?.breaker ?? RelayBreaker(lastingFailure: lack, core.logger)
        let node = first?.node ?? bucket.map { NodeRelay($0, breaker, core) }
        (self.core, self.breaker, self.node) = (core, breaker, node)
        uploads = node.map { LaneUploads($0, on: core.lane) }
        downloads = node.map { LaneDownloads($0, core) }
        limits = RelayLimits(core.settings)
        broker.hooks.relayFailures = { (breaker.failure(now: core.lane.now), node?.cleaner.failure) }
    }

    var threads: (any ServiceThreads)? { node?.bucket }

    var findings: [Finding] {
        guard core.lane.index == 0, let store = node?.bucket.store, let remedy = store.remedyForKeptVersions
        else { return [] }
        return [.ofKeptVersions(in: store.url, remedy: remedy)]
    }

    func begin() {
        settingsChanged()
        core.replicas.useRelay(self)
        if core.lane.index == 0, let node { scheduleCleaning(node) }
    }

    func settingsChanged() { limits = RelayLimits(core.settings) }

    func metadataChanged(_ delta: MetadataDelta) {
        if !delta.changedBrokers.isEmpty { node?.cleaner.noteBrokerChange() }
    }

    func end() {
        core.replicas.endRelay()
        uploads?.close()
        downloads?.close()
        if let timer = cleaningTimer.take() { core.lane.cancel(timer) }
    }

    func close() { end() }

    private func scheduleCleaning(_ node: NodeRelay) {
        cleaningTimer = core.lane.schedule(afterMilliseconds: node.cleaner.roundMilliseconds) { [self] in
            node.cleaner.beginRound(wallClockMilliseconds: core.lane.timeSource.wallClockMilliseconds())
            node.downloads.memory.releaseIdle()
            node.bucket.reviewKeptVersions()
            scheduleCleaning(node)
        }
    }

    // MARK: Records

    func checkAvailability() -> Bool {
        if breaker.isWorking { return true }
        if core.lane.now >= nextBypassTime {
            nextBypassTime = core.lane.moment(afterMilliseconds: Self.bypassMilliseconds)
            if breaker.noteBypass(now: core.lane.now) { node?.probe(from: core.lane, limits) }
        }
        return false
    }

    func takesRecords(from leader: Int32) -> Bool { isFar(leader) && checkAvailability() }

    func noteMissingStream(from leader: Int32) {
        guard isFar(leader) else { return }
        let need =
            core.replicas.settings.usesStreams
            ? "the same dmq.lanes on all brokers"
            : "dmq.replica.stream.enable=true and replica.fetch.min.bytes=1"
        breaker.noteObstacle("replication through the bucket needs \(need)", now: core.lane.now)
    }

    /// Brokers without racks may well be in different zones.
    private func isFar(_ broker: Int32) -> Bool { core.racks.number(ofBroker: broker) != .own }

    func send(_ batches: LogSlice, as range: RelayedRange) { uploads?.send(batches, as: range, limits) }

    func extend(_ range: RelayedRange, by batches: LogSlice) -> Bool {
        uploads?.extend(range, by: batches, limits) == true
    }

    func receive(_ reference: RecordReference, from leader: Int32, then: @escaping LaneDownloads.Completion) {
        downloads?.receive(reference, from: leader, limits, then: then)
    }
}
