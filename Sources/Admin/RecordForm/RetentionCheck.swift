internal import Base
public import RecordFormat
internal import TextFormats

/// Notices records that retention deletes as soon as they are written, because it counts from their
/// timestamps.
public struct RetentionCheck: Sendable {
    /// Nil if nothing expires, or the broker replaces the timestamps.
    private let milliseconds: Int64?
    /// False if the user may not see the settings.
    public let isKnown: Bool
    private let topic: String

    /// The settings of the topic that decide.
    public static let settingNames = [retention, policy, timestampType]
    private static let (retention, policy, timestampType) = (
        "retention.ms", "cleanup.policy", "message.timestamp.type"
    )
    /// The default of dmq and Kafka, for users who may not see the settings.
    private static let usualMilliseconds: Int64 = 7 * 86_400_000
    /// Younger records are not worth a request for the settings.
    private static let leastAgeMilliseconds: Int64 = 60_000

    public init(topic: String, setting: (String) -> String?) {
        let limit = setting(Self.retention).flatMap { Int64($0) }
        let deletes = setting(Self.policy)?.contains("delete") ?? true
        let expires = deletes && limit ?? 0 >= 0 && setting(Self.timestampType) != "LogAppendTime"
        self.topic = topic
        isKnown = limit != nil
        milliseconds = expires ? limit ?? Self.usualMilliseconds : nil
    }

    /// Only for such a time do the settings have to be asked.
    public static func isOld(_ time: Timestamp, now: Int64) -> Bool {
        time.rawValue >= 0 && time.rawValue < now - leastAgeMilliseconds
    }

    public var keepsAll: Bool { milliseconds == nil }

    /// Nil unless retention would soon delete a record with this timestamp.
    public func warning(about time: Timestamp, now: Int64) -> String? {
        guard let milliseconds, Self.isOld(time, now: now), now - time.rawValue > milliseconds else {
            return nil
        }
        let date = CalendarTime.text(ofMilliseconds: time.rawValue) ?? "\(time.rawValue)"
        let verdict =
            isKnown
            ? "is too old for retention.ms=\(milliseconds) of topic \(topic)"
            : "is probably too old for topic \(topic), whose retention.ms you may not see"
        return "its timestamp \(date) \(verdict), so retention can delete such records within minutes"
    }
}
