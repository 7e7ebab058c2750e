internal import Base
internal import BrokerCore
internal import KafkaProtocol
internal import Security
internal import SystemIO
internal import Transport

/// DescribeClients: what the clients of this broker have sent and received. An API of dmq's own.
///
/// Each lane only hands over its table, and a worker builds the response.
enum ClientsHandler {
    static let served = [
        ServedAPI(0...0, .cluster(.describe)) { (_: DescribeClientsRequest, context) in
            context.broker.gatherFromAll(work: { Reading($0) }, done: { respond($0, context) })
        }
    ]

    private struct Reading: Sendable {
        let lane: Int
        let table: LaneClients.Table
        let time: UInt64

        init(_ broker: BrokerLane) {
            (lane, table, time) = (broker.index, broker.core.metrics.clients.table, broker.core.lane.now)
        }
    }

    private static func respond(_ readings: [Reading], _ context: RequestContext) {
        // Every lane must report the same start, or clients would take it for a restart.
        let first = context.broker.siblings.first.core.metrics
        let head = DescribeClientsResponse(
            startTimeMilliseconds: first.startTime,
            elapsedMilliseconds: context.core.lane.now.subtractingSaturated(first.startMoment)
                .millisecondsRoundedUp)
        let isVisible = context.permission(.describe, .topic)
        context.respond(itemCount: readings.reduce(0) { $0 + $1.table.entries.count }) {
            var response = head
            var others = ClientCounts()
            for reading in readings {
                response.clients += reading.table.entries.indices.compactMap {
                    describe(at: $0, of: reading, isVisible)
                }
                let index = LaneClients.Table.othersIndex
                response.otherConnections += Int32(clamping: reading.table.entries[index].connectionCount)
                others.add(reading.table.counts[index])
            }
            response.otherCounters = list(others)
            return response
        }
    }

    private static func list(_ counts: ClientCounts) -> [Int64] {
        ClientCounter.allCases.map { Int64(counts[$0]) }
    }

    private static func describe(at index: Int, of reading: Reading, _ isVisible: (String) -> Bool)
        -> DescribeClientsResponse.Client?
    {
        let entry = reading.table.entries[index]
        guard let name = entry.name else { return nil }
        var counters = list(reading.table.counts[index])
        while counters.last == 0 { counters.removeLast() }
        return DescribeClientsResponse.Client(
            serial: Int64(reading.lane << 48 | entry.serial), clientID: name.clientID, user: name.user,
            host: "\(name.host)", library: name.library, connections: Int32(clamping: entry.connectionCount),
            counters: counters, topics: entry.topics.filter(isVisible),
            hasMoreTopics: entry.hasMoreTopics,
            errors: entry.errors.map { .init(code: $0.code.rawValue, count: Int64($0.count)) },
            throttledMilliseconds: entry.pausedMilliseconds(until: reading.time),
            quota: entry.quota?.rawValue ?? "")
    }
}
