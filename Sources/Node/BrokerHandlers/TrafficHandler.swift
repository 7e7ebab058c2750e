internal import Base
internal import BrokerCore
internal import KafkaProtocol
internal import Security
internal import Settings
internal import Transport

/// DescribeTraffic: the bytes that this broker has exchanged with each rack. An API of dmq's own.
enum TrafficHandler {
    static let served = [
        ServedAPI(0...0, .cluster(.describe)) { (request: DescribeTrafficRequest, context) in
            context.broker.gatherFromAll(
                work: { LaneTraffic($0.core) }, done: { respond(to: request, $0, context) })
        }
    ]

    private struct LaneTraffic: Sendable {
        let table: RackTrafficTable
        let clients: [UnplacedClient]

        init(_ core: LaneCore) {
            table = RackTrafficTable(adding: [core.metrics.rackTraffic])
            clients = core.racks.unplacedClients(now: core.lane.now)
        }
    }

    private static func respond(
        to request: DescribeTrafficRequest, _ lanes: [LaneTraffic], _ context: RequestContext
    ) {
        let core = context.core
        let (table, names) = (RackTrafficTable(adding: lanes.map(\.table)), core.racks.names)
        // Every lane must report the same start, or clients would take it for a restart.
        let first = context.broker.siblings.first.core.metrics
        var response = DescribeTrafficResponse(
            rack: core.racks.own, startTimeMilliseconds: first.startTime,
            elapsedMilliseconds: core.lane.now.subtractingSaturated(first.startMoment).millisecondsRoundedUp,
            hasRackReads: core.racks.selector == .rackAware, hasClientRacks: !core.racks.table.racks.isEmpty,
            hasReplicaBucket: core.settings.replicaBucket != nil, totals: describe(table.total, names))
        let topics = request.includeTopics ? context.broker.siblings.topicNumbers.names : []
        for case (let name?, let traffic) in zip(topics, table.topics) where name != TopicNumbers.nameOfOthers
        {
            let racks = describe(traffic, names)
            if racks.isEmpty || !context.allows(.describe, .topic, name, isNoted: false) { continue }
            response.topics.append(.init(name: name, racks: racks))
        }
        var clients: [UnplacedClient] = []
        for client in lanes.flatMap(\.clients).sorted(by: { $0.time < $1.time }) {
            client.insert(into: &clients)
        }
        response.unknownClients = clients.map {
            .init(host: "\($0.host)", rack: $0.rack.isEmpty ? nil : $0.rack)
        }
        context.respond(response)
    }

    private static func describe(
        _ traffic: RackTraffic, _ names: [String?]
    ) -> [DescribeTrafficResponse.RackBytes] {
        traffic.racks.map { rack in
            DescribeTrafficResponse.RackBytes(
                rack: names[rack.index], producedBytes: Int64(traffic[.produced, rack]),
                consumedBytes: Int64(traffic[.consumed, rack]),
                replicatedBytes: Int64(traffic[.replicated, rack]),
                relayedBytes: Int64(traffic[.relayed, rack]))
        }
    }
}
