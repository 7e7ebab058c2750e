internal import Base
internal import KafkaProtocol
internal import Security
public import TextFormats

/// The clients of a cluster, as `dmq client list`, `dmq top` and REST show them.
public struct ClientListing: Sendable {
    /// What the connections of one row have in common.
    public enum Grouping: String, CaseIterable, Sendable {
        case client, user, address
        /// All three.
        case all
    }

    /// The figure by which rows are sorted, the largest first.
    public enum Order: String, CaseIterable, Sendable {
        case requests, bytes, batches, connections, connects, errors, throttled

        fileprivate func value(of row: ClientActivity) -> Double {
            switch self {
            case .requests: row.rate(.requests)
            case .bytes: row.rate(.receivedBytes) + row.rate(.sentBytes)
            case .batches: row.rate(.batches)
            case .connections: Double(row.connectionCount)
            case .connects: row.rate(.openedConnections)
            case .errors: row.rate(.errors)
            case .throttled: row.throttle?.share ?? 0
            }
        }
    }

    /// Which clients are listed, and how.
    public struct Query: Sendable {
        public static let defaultLimit = 100
        public static let maximumLimit = 100_000

        public var grouping = Grouping.client
        public var order = Order.requests
        public var limit = defaultLimit
        /// Nil stands for any.
        public var clientID: String?
        public var user: String?
        public var address: String?
        public var topic: String?

        public init() {}

        /// - Parameter text: the value of an option of the command, or of the REST parameter of that name.
        public init(limit: Int, text: (String) -> String?) {
            self.limit = limit
            grouping = text("by").flatMap(Grouping.init) ?? grouping
            order = text("sort").flatMap(Order.init) ?? order
            (clientID, user, address, topic) = (text("client"), text("user"), text("address"), text("topic"))
        }

        fileprivate var isFiltered: Bool { [clientID, user, address, topic].contains { $0 != nil } }

        fileprivate func accepts(_ one: ClientActivity) -> Bool {
            // ACLs write users with this prefix, and quotas without it.
            let isOfUser = user.map { name in
                one.users.contains { $0 == name || Principal(name: $0).description == name }
            }
            return clientID.map(one.clientIDs.contains) ?? true && isOfUser ?? true
                && address.map(one.addresses.contains) ?? true && topic.map(one.topics.contains) ?? true
        }
    }

    public let survey: ClientSurvey
    public let query: Query
    /// The first `query.limit` of `rowCount`.
    public let rows: [ClientActivity]
    public let rowCount: Int
    /// The clients that brokers have had no room to name; empty if the query has a filter.
    public let unnamed: ClientActivity
    /// The sum of all rows and the unnamed clients.
    public let total: ClientActivity
    /// Empty for a single reading, which has no current rates.
    public let advice: [ClientAdvice]

    /// A row names at most so many of each kind in JSON.
    private static let nameLimit = 20

    /// - Parameter isVisible: whether the caller may describe a topic.
    public init(_ survey: ClientSurvey, _ query: Query, isVisible: (String) -> Bool = { _ in true }) {
        var (named, others) = survey.activities()
        for index in named.indices { named[index].topics = named[index].topics.filter(isVisible) }
        named = named.filter(query.accepts)
        let all = ClientActivity.sums(of: named) {
            switch query.grouping {
            case .client: Array($0.clientIDs)
            case .user: Array($0.users)
            case .address: Array($0.addresses)
            case .all: Array($0.clientIDs) + $0.users + $0.addresses
            }
        }
        // The sort is stable, so equal rows stay in the order of their names.
        let ranked = all.map { (row: $0, rank: (query.order.value(of: $0), $0.rate(.requests))) }
        self.survey = survey
        self.query = query
        rows = ranked.sorted { $0.rank > $1.rank }.prefix(query.limit).map(\.row)
        rowCount = all.count
        unnamed = query.isFiltered ? ClientActivity() : others
        total = all.reduce(into: unnamed) { $0.add($1) }
        advice = survey.milliseconds > 0 ? ClientAdvice.all(for: named) : []
    }

    // MARK: JSON

    /// Writes the fields of the object.
    public func write(_ json: inout JSONText) {
        json.field("intervalMs", survey.milliseconds)
        json.field("isComplete", survey.isComplete)
        json.field("rowCount", rowCount)
        json.objects("clients", rows) { row, json in
            Self.writeNames(of: row, &json)
            Self.writeFigures(of: row, &json)
        }
        json.object("unnamed") { Self.writeFigures(of: unnamed, &$0) }
        json.object("total") { Self.writeFigures(of: total, &$0) }
        json.objects("advice", advice) { advice, json in
            json.field("code", advice.kind.rawValue)
            json.field("client", advice.client)
            Self.write("users", advice.activity.users, &json)
            Self.write("addresses", advice.activity.addresses, &json)
            json.field("setting", advice.setting)
            json.field("message", advice.message)
            json.field("remedy", advice.remedy)
        }
        json.objects("brokers", survey.brokers) { broker, json in
            json.field("brokerId", broker.id)
            json.field("state", broker.state.rawValue)
            json.field("detail", broker.detail)
        }
    }

    private static func writeNames(of row: ClientActivity, _ json: inout JSONText) {
        write("clientIds", row.clientIDs, &json)
        write("users", row.users, &json)
        write("addresses", row.addresses, &json)
        write("libraries", row.libraries, &json)
        write("topics", row.topics, hasMore: row.hasMoreTopics, &json)
        json.array("codecs") { json in for name in row.codecs { json.value(name) } }
        json.array("acks") { json in for name in row.acks { json.value(name) } }
        json.object("errorCodes") { json in for (name, count) in row.errors { json.field(name, count) } }
        json.field("throttledMs", row.throttle?.milliseconds ?? 0)
        json.field("throttledShare", rounded(row.throttle?.share ?? 0))
        json.field("quota", row.throttle?.quota)
    }

    private static func writeFigures(of row: ClientActivity, _ json: inout JSONText) {
        json.field("connections", row.connectionCount)
        json.field("bytesPerBatch", row.mean(.producedBytes, per: .batches).map(rounded))
        json.field("recordsPerBatch", row.mean(.producedRecords, per: .batches).map(rounded))
        json.object("counts") { json in
            for figure in ClientFigure.allCases { json.field(figure.rawValue, row.count(figure)) }
        }
        json.object("perSecond") { json in
            for figure in ClientFigure.allCases { json.field(figure.rawValue, rounded(row.rate(figure))) }
        }
    }

    private static func write(_ key: String, _ names: NameSet, hasMore: Bool = false, _ json: inout JSONText)
    {
        json.object(key) { json in
            json.array("names") { json in for name in names.sorted().prefix(nameLimit) { json.value(name) } }
            json.field("count", names.count)
            json.field("hasMore", hasMore || names.count > nameLimit)
        }
    }

    private static func rounded(_ value: Double) -> Double { (value * 1000).rounded() / 1000 }
}

extension ClientActivity {
    /// The sums of the activities with the same key, in the order of the keys.
    static func sums(of activities: [ClientActivity], by key: (ClientActivity) -> [String])
        -> [ClientActivity]
    {
        var sums: [[ExactName]: ClientActivity] = [:]
        for one in activities { sums[key(one).map(ExactName.init), default: ClientActivity()].add(one) }
        return sums.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map(\.value)
    }
}
