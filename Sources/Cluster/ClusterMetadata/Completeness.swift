/// Which replicas of a partition have their records. Being in sync says only that a replica gets the new
/// ones, so every decision that relies on a replica's log asks here.
/// See docs/decisions/0021-elections.md.
public struct Completeness: Equatable, Sendable {
    /// The reports that still hold.
    public private(set) var reports: [ReplicaReport] = []

    /// A report holds until its broker is unfenced in a later epoch. dmq has reported again by then, and
    /// Kafka would never withdraw it.
    /// - Parameter arriving: a broker that is being unfenced.
    public init(of partition: PartitionImage, _ brokers: BrokersImage, arriving: Int32? = nil) {
        for var report in partition.reports {
            guard let broker = brokers[report.nodeID],
                report.brokerEpoch >= (broker.id == arriving ? broker.epoch : broker.lastUnfencedEpoch)
            else { continue }
            if report.brokerEpoch != broker.epoch { report.logEnd = nil }
            reports.append(report)
        }
    }

    public subscript(replica: Int32) -> ReplicaReport? { reports.first { $0.nodeID == replica } }

    /// Whether the replica's broker knows of nothing that the log has lost.
    public func isComplete(_ replica: Int32) -> Bool {
        self[replica]?.shortfall.isSubset(of: [.unverified, .unsynced]) ?? true
    }

    /// Whether other replicas may be removed in reliance on this one.
    public func mayReplaceOthers(_ replica: Int32) -> Bool { self[replica]?.shortfall.isEmpty ?? true }

    /// Whether the replica has `Shortfall.lostEnd`.
    public func hasLostEnd(_ replica: Int32) -> Bool { self[replica]?.shortfall.contains(.lostEnd) ?? false }

    public var incompleteReplicas: [Int32] { reports.map(\.nodeID).filter { !isComplete($0) } }

    /// Those of `electable` that may end below committed records. While a partition without a leader has one,
    /// all its replicas compare their logs. A log with holes still knows its end unless it has crashed, which
    /// the metadata show only for eligible leaders.
    public func doubted(among electable: [Int32], eligible: [Int32], crashed: [CrashedReplica]) -> [Int32] {
        incompleteReplicas.filter { id in
            electable.contains(id)
                && (hasLostEnd(id) || !eligible.contains(id) || crashed.contains { $0.nodeID == id })
        }
    }

    // MARK: Changes

    /// Takes a broker's report about its replica. The broker cannot withdraw `Shortfall.lostEnd`.
    public mutating func note(_ shortfall: Shortfall, of broker: BrokerImage) {
        let kept: Shortfall = hasLostEnd(broker.id) ? .lostEnd : []
        let known = self[broker.id]
        replaceReport(of: broker, shortfall.union(kept), known?.logEnd, known?.coveredEnds ?? [])
    }

    /// Sets `unverified` or `unsynced`, unless the broker's release would never withdraw it.
    public mutating func impose(_ shortfall: Shortfall, on broker: BrokerImage) {
        guard broker.features[BrokerImage.verificationFeature] != nil else { return }
        note((self[broker.id]?.shortfall ?? []).union(shortfall), of: broker)
    }

    /// Takes the end of a broker's log.
    public mutating func note(_ logEnd: LogEnd, covering: [LogEnd], of broker: BrokerImage) {
        let known = self[broker.id].map {
            $0.brokerEpoch == broker.epoch ? $0.shortfall : $0.shortfall.intersection(.unverified)
        }
        replaceReport(of: broker, known ?? [], logEnd, covering)
    }

    /// The replica's broker has started again, perhaps with another log.
    public mutating func forgetEnd(of replica: Int32) {
        for index in reports.indices where reports[index].nodeID == replica { reports[index].logEnd = nil }
    }

    private mutating func replaceReport(
        of broker: BrokerImage, _ shortfall: Shortfall, _ logEnd: LogEnd?, _ covered: [LogEnd]
    ) {
        reports.removeAll { $0.nodeID == broker.id }
        reports.insert(
            ReplicaReport(
                nodeID: broker.id, brokerEpoch: broker.epoch, shortfall: shortfall, logEnd: logEnd,
                coveredEnds: covered),
            at: reports.count { $0.nodeID < broker.id })
    }

    /// These replicas are in sync with a leader, so they end where the partition does.
    public mutating func noteCaughtUp(_ replicas: [Int32]) {
        for index in reports.indices where replicas.contains(reports[index].nodeID) {
            reports[index].shortfall.remove(.lostEnd)
        }
    }

    /// The reports that the metadata have to keep.
    public func reportsToStore(of replicas: [Int32], keepsEnds: Bool) -> [ReplicaReport] {
        reports.compactMap { report in
            var report = report
            if !keepsEnds { report.logEnd = nil }
            let isEmpty = report.shortfall.isEmpty && report.logEnd == nil
            return isEmpty || !replicas.contains(report.nodeID) ? nil : report
        }
    }
}

extension PartitionImage {
    /// The replicas that may lead without an unclean election.
    public var electableReplicas: [Int32] {
        Self.electable(inSync: inSyncReplicas, eligible: eligibleLeaders, lastLeaders: lastKnownLeaders)
    }

    /// The same for a state that is being decided.
    public static func electable(inSync: [Int32], eligible: [Int32], lastLeaders: [Int32]) -> [Int32] {
        inSync.isEmpty && eligible.isEmpty ? lastLeaders : inSync + eligible
    }
}

extension MetadataImage {
    /// Which replicas of a partition have their records.
    public func completeness(of partition: PartitionImage) -> Completeness {
        Completeness(of: partition, brokers)
    }
}
