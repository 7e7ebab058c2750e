/// What a client is limited in.
package enum QuotaKind: String, Sendable, CaseIterable {
    /// Bytes of produce requests a second.
    case produce = "producer_byte_rate"
    /// Bytes of fetched records a second.
    case fetch = "consumer_byte_rate"
    /// Time of the lanes that requests take, in percent of one lane.
    case request = "request_percentage"
    /// Partitions made and deleted a second (KIP-599).
    case mutation = "controller_mutation_rate"
}

/// For how long a client is paused, and because of which quota.
package struct QuotaPause: Sendable {
    package let milliseconds: Int64
    package let kind: QuotaKind

    package static var zero: QuotaPause { QuotaPause(0, .request) }

    package init(_ milliseconds: Int64, _ kind: QuotaKind) {
        self.milliseconds = milliseconds
        self.kind = kind
    }

    /// The longer one; this one if they are equal.
    func or(_ other: QuotaPause) -> QuotaPause { other.milliseconds > milliseconds ? other : self }
}
