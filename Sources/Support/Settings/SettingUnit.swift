internal import Base
public import TextFormats

/// The unit of a numeric setting.
public enum SettingUnit: String, Sendable, CaseIterable {
    case none = ""
    case bytes
    case bytesPerSecond = "bytes/s"
    case milliseconds = "ms"
    case seconds = "s"
    case minutes = "min"
    case hours = "h"
    case percent = "%"
    /// A fraction from 0 to 1.
    case share

    /// The unit spelled out for messages, as in "a whole number of bytes".
    var words: String {
        switch self {
        case .none: ""
        case .bytes: "bytes"
        case .bytesPerSecond: "bytes per second"
        case .milliseconds: "milliseconds"
        case .seconds: "seconds"
        case .minutes: "minutes"
        case .hours: "hours"
        case .percent: "percent"
        case .share: ""
        }
    }

    private var nanoseconds: Int64? {
        switch self {
        case .milliseconds: 1_000_000
        case .seconds: 1_000_000_000
        case .minutes: 60_000_000_000
        case .hours: 3_600_000_000_000
        case .none, .bytes, .bytesPerSecond, .percent, .share: nil
        }
    }

    /// Reads a number in this unit, or a quantity with a unit of its own: `1GiB` is 1073741824 bytes, `14d`
    /// 1209600000 ms.
    public func read(_ text: String) throws(QuantityError) -> Int64 {
        if let number = Int64(text) { return number }
        switch self {
        case .bytes: return try ByteCountText.read(text)
        case .bytesPerSecond:
            return try ByteCountText.read(text.lowercased().hasSuffix("/s") ? String(text.dropLast(2)) : text)
        case .milliseconds, .seconds, .minutes, .hours:
            return try DurationText.count(text, of: nanoseconds ?? 1, words)
        case .none, .percent, .share:
            guard let number = WholeNumberText.parse(text) else {
                throw .malformed(expected: "a whole number")
            }
            return Int64(number)
        }
    }

    /// Formats a number in a larger unit, such as `1 GiB` or `7 days`; nil if no larger unit divides it
    /// exactly.
    public func readable(_ number: Int64) -> String? {
        guard number > 0 else { return nil }
        let steps: [(size: Int64, name: String)] =
            switch self {
            case .bytes, .bytesPerSecond: [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")]
            case .milliseconds: [(86_400_000, "days"), (3_600_000, "hours"), (60_000, "min"), (1000, "s")]
            case .seconds: [(86_400, "days"), (3600, "hours"), (60, "min")]
            case .minutes: [(1440, "days"), (60, "hours")]
            case .hours: [(24, "days")]
            case .none, .percent, .share: []
            }
        guard let step = steps.first(where: { number % $0.size == 0 }) else { return nil }
        let count = number / step.size
        // "1 days" would be wrong, and the other names have no plural.
        let name =
            count == 1 && step.name.hasSuffix("s") && step.name.count > 1
            ? String(step.name.dropLast()) : step.name
        return "\(count) \(name)\(self == .bytesPerSecond ? "/s" : "")"
    }
}
