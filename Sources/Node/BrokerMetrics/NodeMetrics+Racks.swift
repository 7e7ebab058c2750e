internal import BrokerCore

/// The traffic within and between racks.
extension NodeMetrics {
    private static let directKinds: [(kind: TrafficKind, label: String)] = [
        (.produced, "produce"), (.replicated, "replication"), (.consumed, "consume"),
    ]

    func writeRackTraffic(_ writer: inout some MetricWriter) {
        let table = RackTrafficTable(adding: lanes.map(\.rackTraffic))
        let total = table.total
        writer.begin(
            MetricFamily(
                "dmq_traffic_bytes_total", .counter,
                "bytes of records within the rack, between racks, with unknown peers and through the bucket"))
        for (labels, byteCount) in Self.routes(of: total) { writer.sample(labels, byteCount) }
        writer.begin(
            MetricFamily(
                "dmq_rack_traffic_bytes_total", .counter,
                "bytes of records exchanged directly with the clients and leaders of a rack"))
        for rack in total.racks {
            guard let name = racks[rack.index] else { continue }
            for (kind, label) in Self.directKinds {
                writer.sample([("kind", label), ("peer_rack", name)], total[kind, rack])
            }
        }
        writer.begin(
            MetricFamily(
                "dmq_topic_traffic_bytes_total", .counter,
                "bytes of a topic's records by their route, on brokers with a rack"))
        if racks[RackNumber.own.index] == nil { return }
        for case (let name?, let traffic) in zip(topics, table.topics) {
            for (labels, byteCount) in Self.routes(of: traffic) where byteCount > 0 {
                writer.sample([("topic", name)] + labels, byteCount)
            }
        }
    }

    private static func routes(of traffic: RackTraffic) -> [([MetricLabel], Int)] {
        let racks = traffic.racks
        func sum(_ kind: TrafficKind) -> Int { racks.reduce(0) { $0 + traffic[kind, $1] } }
        var routes: [([MetricLabel], Int)] = []
        for (kind, label) in directKinds {
            let (same, unknown) = (traffic[kind, .own], traffic[kind, .unknown])
            routes.append(([("kind", label), ("route", "same_rack")], same))
            routes.append(([("kind", label), ("route", "other_rack")], sum(kind) - same - unknown))
            routes.append(([("kind", label), ("route", "unknown")], unknown))
        }
        routes.append(([("kind", "replication"), ("route", "bucket")], sum(.relayed)))
        return routes
    }
}
