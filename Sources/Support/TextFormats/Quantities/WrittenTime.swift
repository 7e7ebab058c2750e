/// A date and a time with their zone, as a text states them.
public struct WrittenTime: Sendable {
    /// What the zone's clocks show, counted from 1970.
    public let localMilliseconds: Int64
    /// The part of the fraction that is finer than milliseconds.
    public let extraNanoseconds: Int64
    /// East of Greenwich; 0 if the text names no zone.
    let zoneMinutes: Int64

    /// Since 1970 in UTC.
    public var milliseconds: Int64 { localMilliseconds - zoneMinutes * 60_000 }
}

extension WrittenTime {
    /// Reads a date as `TimeText` does; nil for numbers, and for times that are relative to now.
    public init?(_ text: String) {
        guard let time = try? TimeText.calendarTime(TypedText(text, expected: "")) else { return nil }
        self = time
    }
}
