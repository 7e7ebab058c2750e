internal import TextFormats

/// What a number in a request counts. It may be written with a unit as well, as on command lines.
enum Measure: Sendable {
    case items
    /// `500`, `10s`.
    case milliseconds
    /// `1048576`, `1MiB`.
    case bytes
    /// Milliseconds since 1970, `2026-01-31T23:59:59Z`, `5m` for five minutes ago.
    case time

    /// - Parameter now: milliseconds since 1970, for relative times.
    func number(_ text: String, now: Int64) throws(QuantityError) -> Int64 {
        if let number = Int64(text) { return number }
        switch self {
        case .items: throw .malformed(expected: "a whole number")
        case .milliseconds: return try DurationText.count(text, of: 1_000_000, "milliseconds")
        case .bytes: return try ByteCountText.read(text)
        case .time: return try TimeText.milliseconds(text, now: now)
        }
    }

    /// The other spellings, for the description of a parameter; nil where there are none.
    var spellings: String? {
        switch self {
        case .items: nil
        case .milliseconds: "also with a unit, as in 10s"
        case .bytes: "also with a unit, as in 1MiB"
        case .time: "also as 2026-01-31T23:59:59Z, or 5m for five minutes ago"
        }
    }
}
