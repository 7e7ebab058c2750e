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
