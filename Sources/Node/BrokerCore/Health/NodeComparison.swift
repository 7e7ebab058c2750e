internal import Base
internal import ClusterMetadata
package import ClusterRules
internal import LogStorage

/// Tells health where nodes differ in their clocks or defaults.
package final class NodeComparison: NodeWatch {
    private unowned let broker: BrokerLane

    /// For this long after a refusal, producers count as being refused.
    private static let refusalMilliseconds: Int64 = 60_000

    package init(_ broker: BrokerLane) { self.broker = broker }

    package var findings: [Finding] {
        broker.hasBegun ? ofRefusals + (broker.reportsForCluster ? ofCluster : []) : []
    }

    private var ofRefusals: [Finding] {
        let readings = broker.core.clock.readings
        // By the wall clock, so that the finding ends as soon as that is corrected.
        let recent = broker.siblings.all.compactMap { $0.logLane.refusedTimestamp.withLock { $0 } }.first {
            readings[0].shown.subtractingSaturated($0.time).magnitude < Self.refusalMilliseconds
        }
        return recent.map { [Finding.ofRefusedTimestamp(lead: $0.lead, readings)] } ?? []
    }

    private var ofCluster: [Finding] {
        let core = broker.core
        let offline = core.metadata.comparedBrokers.filter(\.isFenced).map(\.id)
        let unknown = Finding.ofUnknownClocks(core.clock.withTable { $0.awaited }.filter(offline.contains))
        return Finding.ofClocks(core.clock.readings, offline: offline) + [unknown].compactMap(\.self)
            + BrokerDefaults(core.metadata).findings + ofVanishedSettings
    }

    /// One broker speaks for all: if the others have another value, that is reported as a difference.
    private var ofVanishedSettings: [Finding] {
        let core = broker.core
        return BrokerDefaults.vanished(from: core.settings, of: core.metadata.brokers[core.nodeID]).map {
            Finding.ofVanishedSetting($0.key, value: $0.value, broker: core.nodeID)
        }
    }
}
