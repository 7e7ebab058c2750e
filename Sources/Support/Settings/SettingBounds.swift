/// The limits on a setting's value, in addition to its type.
public enum SettingBounds: Sendable, Equatable {
    case any
    /// - or: one more allowed value outside the range, with a special meaning, such as -1.
    case integers(ClosedRange<Int64>, or: Int64? = nil)
    case numbers(ClosedRange<Double>)
    /// A string or list that is not empty.
    case notEmpty
    /// A list without duplicates.
    case different

    /// Integers of at least `minimum`. The overload also allows the value `special`.
    public static func atLeast(_ minimum: Int64) -> SettingBounds { .integers(minimum...Int64.max) }
    public static func atLeast(_ minimum: Int64, or special: Int64) -> SettingBounds {
        .integers(minimum...Int64.max, or: special)
    }

    /// Whether a value is within the bounds. `text` must already be valid for the setting's type.
    func contains(_ text: String) -> Bool {
        switch self {
        case .any: true
        case .integers(let range, let special):
            Int64(trimmed(text)).map { range ~= $0 || $0 == special } ?? false
        case .numbers(let range): Double(trimmed(text)).map { range ~= $0 } ?? false
        case .notEmpty: !trimmed(text).isEmpty
        case .different: Set(listParts(text)).count == listParts(text).count
        }
    }

    /// The bounds as a phrase for messages, such as "at least 1"; nil if there are none.
    public var text: String? {
        switch self {
        case .any: nil
        case .integers(let range, let special):
            (special.map { "\($0) or " } ?? "")
                + (range.upperBound == Int64.max
                    ? "at least \(range.lowerBound)" : "\(range.lowerBound) ... \(range.upperBound)")
        case .numbers(let range):
            range.upperBound == .greatestFiniteMagnitude
                ? "at least \(range.lowerBound)" : "\(range.lowerBound) ... \(range.upperBound)"
        case .notEmpty: "not empty"
        case .different: "each of them once"
        }
    }
}
