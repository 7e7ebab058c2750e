internal import ProtobufWire
internal import TextFormats

/// The fields of a `Timestamp` or `Duration`, and their text forms.
struct SecondsAndNanos {
    let seconds: Int
    let nanos: Int

    /// The years 1 to 9999.
    private static let timestampSeconds = -62_135_596_800...253_402_300_799
    /// Ten thousand years.
    private static let maximumDurationSeconds = 315_576_000_000
    private static let nanosPerSecond = 1_000_000_000
    private static let datePattern = "0000-00-00T00:00:00"

    var timestampText: String? {
        guard Self.timestampSeconds.contains(seconds), (0..<Self.nanosPerSecond).contains(nanos) else {
            return nil
        }
        let date = CalendarTime.text(ofMilliseconds: Int64(seconds) * 1000)
        return date.map { "\($0.prefix(Self.datePattern.count))\(fraction)Z" }
    }

    var durationText: String? {
        guard seconds.magnitude <= Self.maximumDurationSeconds, nanos.magnitude < Self.nanosPerSecond,
            seconds.signum() * nanos.signum() >= 0
        else { return nil }
        return "\(min(seconds, nanos) < 0 ? "-" : "")\(seconds.magnitude)\(fraction)s"
    }

    /// Nothing, or a point and 3, 6 or 9 digits.
    private var fraction: String {
        var digits = String(String(Self.nanosPerSecond + abs(nanos)).dropFirst())
        while digits.hasSuffix("000") { digits.removeLast(3) }
        return digits.isEmpty ? "" : "." + digits
    }

    func write(to writer: inout ProtobufWriter) {
        if seconds != 0 { writer.write(1, integer: seconds) }
        if nanos != 0 { writer.write(2, integer: nanos) }
    }
}

extension SecondsAndNanos {
    /// Reads RFC 3339, which is stricter than what `CalendarTime` accepts and has more digits.
    init?(timestamp text: String) {
        let date = Array(text.utf8.prefix(Self.datePattern.count))
        var zone = Array(text.utf8).dropFirst(date.count)
        guard Self.pattern(of: date[...]) == Self.datePattern, let nanos = Self.takeFraction(&zone),
            ["Z", "+00:00", "-00:00"].contains(Self.pattern(of: zone)),
            let milliseconds = CalendarTime.milliseconds(String(decoding: date + zone, as: UTF8.self)),
            Self.timestampSeconds.contains(Int(milliseconds / 1000))
        else { return nil }
        self.init(seconds: Int(milliseconds / 1000), nanos: nanos)
    }

    init?(duration text: String) {
        let sign = text.hasPrefix("-") ? -1 : 1
        var rest = Array(text.utf8).dropFirst(sign < 0 ? 1 : 0)
        guard let seconds = Int(Self.takeDigits(&rest)), seconds <= Self.maximumDurationSeconds,
            let nanos = Self.takeFraction(&rest), rest.elementsEqual("s".utf8)
        else { return nil }
        self.init(seconds: sign * seconds, nanos: sign * nanos)
    }

    /// The text with a zero for each digit.
    private static func pattern(of text: ArraySlice<UInt8>) -> String {
        String(decoding: text.map { Spelling.isDigit($0) ? UInt8(ascii: "0") : $0 }, as: UTF8.self)
    }

    private static func takeDigits(_ rest: inout ArraySlice<UInt8>) -> String {
        let digits = rest.prefix(while: Spelling.isDigit)
        rest.removeFirst(digits.count)
        return String(decoding: digits, as: UTF8.self)
    }

    private static func takeFraction(_ rest: inout ArraySlice<UInt8>) -> Int? {
        guard rest.first == UInt8(ascii: ".") else { return 0 }
        rest.removeFirst()
        let digits = takeDigits(&rest)
        guard (1...9).contains(digits.count) else { return nil }
        return Int(digits + String(repeating: "0", count: 9 - digits.count))
    }
}

/// The text form of a `FieldMask`: its paths in camel case, with commas between them.
enum FieldMaskText {
    /// Returns nil if the text would not be read as the same paths.
    static func text(of paths: [String]) -> String? {
        let text = paths.map(Spelling.camelCase).joined(separator: ",")
        return Self.paths(text).flatMap { $0 == paths ? text : nil }
    }

    static func paths(_ text: String) -> [String]? {
        if text.isEmpty { return [] }
        guard !text.utf8.contains(UInt8(ascii: "_")) else { return nil }
        let parts = text.utf8.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false)
        return parts.map { Spelling.snakeCase(String(decoding: $0, as: UTF8.self)) }
    }
}
