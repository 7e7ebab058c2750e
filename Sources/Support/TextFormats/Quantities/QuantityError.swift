internal import Base

/// Why text is not the number, size, length of time or time that it should be.
///
/// The description completes a sentence that names an option or setting and quotes the text: `--timeout
/// cannot be "5": it needs a unit, as in 5s or 5ms`.
public enum QuantityError: Error, Equatable, Sendable, CustomStringConvertible {
    /// - Parameter expected: what would be right, with examples.
    case malformed(expected: String)
    /// A length of time without its unit.
    case missingUnit(examples: String)
    /// - Parameter remedy: half a sentence.
    case unknownUnit(String, remedy: String)
    /// `1,500` is a thousand and a half in one country, and one and a half in another.
    case ambiguous(String, or: String)
    /// - Parameter limit: the largest value, with its unit.
    case tooLarge(limit: String)
    /// `90 minutes` where whole hours are counted.
    case notWhole(unit: String, below: Int64, above: Int64)
    /// A time of which a part is missing or cannot be told.
    case incompleteTime(reason: String)

    public var description: String {
        switch self {
        case .malformed(let expected): "it must be \(expected)"
        case .missingUnit(let examples): "it needs a unit, as in \(examples)"
        case .unknownUnit(let unit, let remedy): "\(quotedText(unit)) is not a unit; \(remedy)"
        case .ambiguous(let one, let other): "it can mean \(one) or \(other); write one of these"
        case .tooLarge(let limit): "it is more than the largest value, \(limit)"
        case .notWhole(let unit, let below, let above):
            "it is not a whole number of \(unit); write \(below) or \(above)"
        case .incompleteTime(let reason): reason
        }
    }
}
