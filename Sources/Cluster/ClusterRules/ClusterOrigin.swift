/// When a cluster was founded. It tells two histories with one cluster ID apart (decision 0014).
public enum ClusterOrigin: Hashable, Sendable {
    /// The time in the cluster's first record, in milliseconds since 1970.
    case at(Int64)
    /// The time of some committed record. Kafka and earlier releases store no time of founding, and their
    /// snapshots drop one.
    case notAfter(Int64)

    /// Whether the two are known to be different clusters.
    public func contradicts(_ other: ClusterOrigin?) -> Bool {
        switch (self, other) {
        case (.at(let one), .at(let other)?): one != other
        case (.at(let time), .notAfter(let limit)?), (.notAfter(let limit), .at(let time)?): time > limit
        case (.notAfter, .notAfter?), (_, nil): false
        }
    }

    /// The latest possible time of founding.
    public var milliseconds: Int64 {
        switch self {
        case .at(let time), .notAfter(let time): time
        }
    }

    /// The form in messages: the time, negated for `notAfter`.
    public var number: Int64 { self == .at(milliseconds) ? milliseconds : 0 &- milliseconds }

    /// Nil for 0, which stands for a node without committed records.
    public init?(number: Int64?) {
        guard let number, number != 0, number != .min else { return nil }
        self = number > 0 ? .at(number) : .notAfter(-number)
    }
}
