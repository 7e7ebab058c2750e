internal import Base

/// Bytes of records and their rate. Each broker measures its own time, so neither follows from the other.
public struct TrafficAmount: Equatable, Sendable {
    public var byteCount: Int64 = 0
    var rate = 0.0

    public var bytesPerSecond: Int64 { Int64(exactly: rate.rounded(.up)) ?? .max }

    public static func + (left: Self, right: Self) -> Self {
        Self(byteCount: left.byteCount.addingSaturated(right.byteCount), rate: left.rate + right.rate)
    }

    static func += (left: inout Self, right: Self) { left = left + right }
}

/// Why records travel. The raw values are fields of the JSON.
public enum TrafficKind: String, CaseIterable, Sendable {
    case producing, replication, consuming
    /// Followers download them from the bucket, so they do not pass between racks.
    case bucket

    /// The kinds that use the network between racks.
    public static let direct: [TrafficKind] = [.producing, .replication, .consuming]
}

/// How far records travel. The raw values are fields of the JSON.
public enum TrafficReach: String, CaseIterable, Sendable {
    case crossRack, sameRack, unknownRack
}

/// The racks of a sender and a receiver of records; nil if one is not known.
public struct TrafficRoute: Hashable, Sendable {
    public let source: ExactName?
    public let target: ExactName?

    public var reach: TrafficReach {
        guard let source, let target else { return .unknownRack }
        return source == target ? .sameRack : .crossRack
    }
}

/// The traffic of a cluster or of one topic.
public struct TrafficFlows: Sendable {
    private var amounts: [TrafficKind: [TrafficRoute: TrafficAmount]] = [:]

    mutating func add(_ amount: TrafficAmount, _ kind: TrafficKind, _ route: TrafficRoute) {
        if amount.byteCount > 0 { amounts[kind, default: [:]][route, default: TrafficAmount()] += amount }
    }

    func routes(of kind: TrafficKind) -> [TrafficRoute] { amounts[kind].map { Array($0.keys) } ?? [] }

    /// Those with traffic, by the names of their racks.
    public var routes: [TrafficRoute] {
        let unknown = ExactName("")
        func order(_ route: TrafficRoute) -> (ExactName, ExactName) {
            (route.source ?? unknown, route.target ?? unknown)
        }
        return Set(amounts.values.flatMap(\.keys)).sorted { order($0) < order($1) }
    }

    /// The traffic of one kind on one route.
    public func amount(_ kind: TrafficKind, on route: TrafficRoute) -> TrafficAmount {
        amounts[kind]?[route] ?? TrafficAmount()
    }

    /// The traffic of one kind on the chosen routes.
    public func sum(
        _ kind: TrafficKind, where isChosen: (TrafficRoute) -> Bool = { _ in true }
    ) -> TrafficAmount {
        var sum = TrafficAmount()
        for (route, amount) in amounts[kind] ?? [:] where isChosen(route) { sum += amount }
        return sum
    }

    /// The traffic of one kind that goes this far.
    public func sum(_ kind: TrafficKind, _ reach: TrafficReach) -> TrafficAmount {
        sum(kind) { $0.reach == reach }
    }

    /// The traffic of all direct kinds that goes this far.
    public func total(_ reach: TrafficReach) -> TrafficAmount {
        TrafficKind.direct.reduce(TrafficAmount()) { $0 + sum($1, reach) }
    }
}
